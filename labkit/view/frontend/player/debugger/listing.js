/*
 * The code of a step. Beside a line stand what it changed, how its condition came out, and the
 * values that the violation cites. A click on the line shows its other values below it. Helpers
 * open in place, and loops by round.
 */
import { classes, html, setChildren } from "../../base/dom.js";
import { plural, repr } from "../../base/words.js";
import {
  changingWrites,
  hasChanges,
  hasLine,
  isAbbreviated,
  isAt,
  isRead,
  isResumption,
  isWrite,
  isWrittenByHelper,
  pathTo,
  placesOf,
  raisingVisit,
  visitsIn,
  wasLostInCrash,
} from "./calls.js";
import { blockAt, indentationOf, isDefinition, isDocstring, isLoop } from "./python.js";
import { changeChip, stepLink, toggle, valueChip } from "./values.js";

/** @import { Child } from "../../types.d.ts" */
/** @import { Call, LineValue, Visit } from "./calls.js" */
/** @import { Debugger } from "./debugger.js" */
/** @import { Statement, Token } from "./python.js" */

/** A cited value is not repeated within this many lines, where the eye still finds it. */
const REPEAT_DISTANCE = 6;
/** This many statements stay in sight at each end of a stretch that did not run. */
const UNFOLDED_STATEMENTS = 3;
/** Folding fewer statements would save less than the click costs. */
const MIN_FOLDED_STATEMENTS = 4;
/** About as many as fit on one line. */
const MAX_LISTED_CHANGES = 4;

/**
 * What is being drawn: a whole call, or one round of a loop in it.
 * @typedef {object} Scope
 * @property {Call} call
 * @property {Visit[]} visits
 * @property {Map<string, number>} shown The line beside which each value was last shown.
 * @property {(statement: Statement) => Child} [otherRound] Offers a round in which it ran.
 */

export class Listing {
  /**
   * @param {Debugger} owner
   * @param {Call[]} calls The outermost calls of the selected step.
   * @param {Visit | undefined} markedVisit
   */
  constructor(owner, calls, markedVisit) {
    this.owner = owner;
    this.step = owner.step;
    this.markedVisit = markedVisit;
    this.raisingVisit = raisingVisit(visitsIn(calls), this.step);
    /** The visits that are in sight at first. */
    this.openVisits = new Set([...pathTo(markedVisit), ...pathTo(this.raisingVisit)]);
    const keys = owner.record.evidence.map(({ key }) => key).filter((key) => key !== null);
    /** As texts. A loop opens at the round that is about one of them. */
    this.citedKeys = new Set(keys.map((key) => repr(key)));
    const citedPlaces = owner.record.evidence.map((fact) => placesOf(fact, this.step)[0]);
    /** The values that the violation cites, and the one by whose link the reader came. */
    this.wantedPlaces = [...citedPlaces, owner.focusedPlace].filter(Boolean);
    this.elements = groupRepeated(calls).map((group) => this._calls(group));
  }

  /**
   * Show one of several calls of a function at a time.
   * @param {Call[]} calls
   */
  _calls(calls) {
    const element = html("div");
    const labels = calls.map((_, index) => `call ${index + 1} of ${calls.length}`);
    const picker = new Picker("call", labels, (index) => {
      setChildren(element, this._call(calls[index], calls.length > 1 && picker.element));
    });
    picker.choose(calls.indexOf(this._openCall(calls) ?? calls.at(-1)));
    return element;
  }

  /** @param {Call[]} calls */
  _openCall(calls) {
    return calls.find(({ visits }) => visits.some((visit) => this.openVisits.has(visit)));
  }

  /**
   * @param {Call} call
   * @param {Child} [picker] Chooses among several calls from one line.
   */
  _call(call, picker) {
    const { invocation, source, statements, visits } = call;
    const callers = pathTo(call.origin).reverse().map((visit) => visit.call.invocation.name);
    const omitted = invocation.omitted_visits;
    return html(
      "div",
      { class: "lk-call", role: "group", "aria-label": `Code of ${invocation.name}` },
      html(
        "div",
        { class: "lk-call-head" },
        html("span", {}, callers.map((name) => `${name} › `), html("b", {}, invocation.name)),
        picker,
        source.is_given ? html("em", { title: source.label }, "given code") : source.label,
      ),
      this._block(statements, { call, visits, shown: new Map() }),
      omitted > 0 &&
        annotation("The middle rounds of long loops were not recorded."),
    );
  }

  /**
   * @param {Statement[]} statements
   * @param {Scope} scope
   * @returns {Child[]}
   */
  _block(statements, scope) {
    /** @type {Child[]} */
    const rows = [];
    /** @type {Child[]} */
    let skippedRows = [];
    for (let index = 0; index < statements.length; index += 1) {
      const statement = statements[index];
      if (isDocstring(statement) && statement === docstringOf(scope.call)) continue;
      const block = isLoop(statement) ? blockAt(statements, index) : [statement];
      const isHeader = statement.first <= headerOf(scope.call)?.first;
      if (!isHeader && !block.some((member) => this._hasRun(member, scope.call))) {
        skippedRows.push(this._statement(statement, scope));
        continue;
      }
      rows.push(foldMiddle(skippedRows));
      skippedRows = [];
      rows.push(isLoop(statement) ? this._loop(block, scope) : this._statement(statement, scope));
      index += block.length - 1;
    }
    return [rows, foldMiddle(skippedRows)];
  }

  /**
   * Return whether a statement ran at any time in a call.
   * @param {Statement} statement
   * @param {Call} call
   */
  _hasRun(statement, { visits, invocation }) {
    if (visits.some((visit) => visit.statement === statement)) return true;
    return invocation.omitted_visits > 0 &&
      this.step.lines.some(([source, line]) =>
        source === invocation.source && hasLine(statement, line)
      );
  }

  /**
   * Show one round of a loop at a time, so that the values beside its lines belong together.
   * @param {Statement[]} block
   * @param {Scope} scope
   */
  _loop([header, ...body], scope) {
    const rounds = this.step.invocations.length ? roundsOf(header, body, scope.visits) : [];
    if (rounds.length < 2) return [this._statement(header, scope), this._block(body, scope)];

    const element = html("div");
    const shownBefore = new Map(scope.shown);
    // The last test of a `while` begins no round.
    const endsWithTest = rounds.at(-1).length === 1 && rounds.at(-1)[0].outcome === false;
    const count = rounds.length - (endsWithTest ? 1 : 0);
    const total = scope.call.invocation.omitted_visits
      ? `the ${count} recorded (others omitted)`
      : count;
    const labels = rounds.map((_, index) =>
      index < count ? `round ${index + 1} of ${total}` : `after ${plural(count, "round")}`
    );

    const picker = new Picker("round", labels, (index) => {
      /** @param {Statement} statement */
      const otherRound = (statement) => {
        const other = rounds.findLastIndex((round) =>
          round.some((visit) => visit.statement === statement)
        );
        if (other < 0) return scope.otherRound?.(statement);
        const onclick = () => picker.chooseAndFocus(other);
        const attributes = { type: "button", class: "lk-other-round", onclick };
        return html("button", attributes, `ran in round ${other + 1}`);
      };
      const round = { ...scope, visits: rounds[index], shown: new Map(shownBefore), otherRound };
      const iterable = index > 0 ? iterableOf(header, rounds) : [];
      const headerRow = this._statement(header, round, { iterable, picker: picker.element });
      setChildren(element, headerRow, this._block(body, round));
    });
    picker.choose(this._roundThatMatters(rounds) ?? count - 1);
    return element;
  }

  /**
   * Return the index of the round with the marked line, or else of the one about a cited key, or
   * else of the last that changed the node's state.
   * @param {Visit[][]} rounds
   */
  _roundThatMatters(rounds) {
    /** @param {Visit} visit */
    const isChanging = (visit) => hasChanges(visit) || changingWrites(visit.helpers).length > 0;
    return [
      rounds.findIndex((round) => round.some((visit) => this.openVisits.has(visit))),
      rounds.findIndex(([first]) =>
        first.values.some((value) => isWrite(value) && this.citedKeys.has(value.text))
      ),
      rounds.findLastIndex((round) => round.some(isChanging)),
    ].find((index) => index >= 0);
  }

  /**
   * @param {Statement} statement
   * @param {Scope} scope
   * @param {{iterable?: LineValue[], picker?: Child}} [loop] What a loop's header shows besides.
   * @returns {Child}
   */
  _statement(statement, scope, { iterable = [], picker } = {}) {
    const { call } = scope;
    const visits = scope.visits.filter((visit) => visit.statement === statement);
    if (statement === headerOf(call) && !visits.length) return this._header(statement, scope);

    const resumption = statement === call.visits[0]?.statement && this._resumption(scope);
    const isMarked = visits.includes(this.markedVisit);
    const hasRaised = visits.includes(this.raisingVisit);
    const hasRun = visits.length > 0 || isEnteredClause(statement, scope);
    const helpers = Map.groupBy(visits.flatMap(({ helpers }) => helpers), resultName);
    const folds = [...helpers.values()].map((calls) => this._helper(calls));
    const values = [...iterable, ...visits.flatMap(({ values }) => values)].filter((value) =>
      !isOnlyReturned(value, statement) && !isWrittenByHelper(value, visits)
    );
    // At the marked line, nobody should have to look elsewhere.
    const reads = values.filter((value) =>
      isRead(value) && this._isWanted(value) && (noteShown(value, statement, scope) || isMarked)
    );
    const writes = values.filter((value) =>
      isWrite(value) && (!leavesAsItWas(value) || this._isWanted(value))
    );
    for (const value of writes) noteShown(value, statement, scope);
    const otherValues = values.filter((value) => !writes.includes(value) && !reads.includes(value));

    const notes = statement.lines.map(() => /** @type {Child[]} */ ([]));
    for (const value of reads) {
      (notes[value.line - statement.first] ?? notes[0]).push(this._chip(value));
    }
    notes.at(-1).push(
      folds.map(({ summary }) => summary),
      writes.map((value) => this._chip(value)),
      !hasRaised && visits.map(outcomeNote),
      !hasRun && !picker && this._elsewhere(statement, scope),
      picker,
    );

    const isSkipped = !hasRun && statement.isCode && !statement.text.startsWith("@") &&
      !this._hasRun(statement, call);
    const kind = classes(hasRun && "lk-ran", hasRaised && "lk-raised");
    const row = statementRow(statement, { kind, notes, isMarked, isSkipped });
    return [
      resumption,
      this._withValues(row, `line ${statement.first}`, otherValues, hasRaised),
      hasRaised && html("div", { class: "lk-annotation lk-raises" }, `raises ${this.step.error}`),
      folds.map(({ body }) => body),
    ];
  }

  /** @param {LineValue} value */
  _isWanted(value) {
    return this.wantedPlaces.some((place) => isAt(value, place));
  }

  /**
   * Let a click on a row show some values below it.
   * @param {HTMLElement} row
   * @param {string} name What to call the row.
   * @param {LineValue[]} values
   * @param {boolean} [isOpen]
   */
  _withValues(row, name, values, isOpen = false) {
    if (!values.length) return row;
    const chips = html(
      "div",
      { class: "lk-other-values" },
      values.map((value) => this._chip(value)),
    );
    chips.hidden = !(isOpen || this.owner.showsAllValues);
    const opener = toggle(html("span", { class: "lk-said" }, `Values of ${name}`), {
      kind: "lk-values-opener",
      title: "Show or hide the values",
      isOpen: !chips.hidden,
      ontoggle: (opens) => (chips.hidden = !opens),
    });
    row.append(opener, chips);
    row.addEventListener("click", (event) => {
      // A control may have replaced the clicked element, so `closest` would not find it.
      const isOnControl = event.composedPath().some((target) =>
        target instanceof Element && target.matches("button, .lk-jump, .lk-other-values")
      );
      if (!isOnControl && !getSelection().toString()) opener.click();
    });
    return row;
  }

  /**
   * Say where a statement ran, if it did so in another round than the one that is shown.
   * @param {Statement} statement
   * @param {Scope} scope
   */
  _elsewhere(statement, { call, otherRound }) {
    const isUnrecorded = call.invocation.omitted_visits > 0 && this._hasRun(statement, call);
    return otherRound?.(statement) ?? (isUnrecorded && "ran in this step, but was not recorded");
  }

  /**
   * Show the line with `def`, with the arguments and the folded docstring.
   * @param {Statement} statement
   * @param {Scope} scope
   */
  _header(statement, scope) {
    const { invocation } = scope.call;
    const values = invocation.resumed_from ? [] : invocation.arguments;
    const docstring = docstringOf(scope.call);
    const docstringRow = docstring && statementRow(docstring, {});
    if (docstringRow) docstringRow.hidden = true;
    const opener = docstring && toggle('"""…"""', {
      kind: "lk-docstring-opener",
      title: "Show or hide the docstring",
      ontoggle: (isOpen) => (docstringRow.hidden = !isOpen),
    });
    const row = statementRow(statement, { kind: "lk-definition", ending: opener });
    const isWanted = values.some((value) => this._isWanted(value));
    return [this._withValues(row, `line ${statement.first}`, values, isWanted), docstringRow];
  }

  /** @param {Scope} scope */
  _resumption({ call, visits }) {
    const { resumed_from: earlier, arguments: locals } = call.invocation;
    if (!earlier) return null;
    const link = stepLink(this.owner, earlier, `step ${earlier}`);
    const round = visits.includes(call.visits[0]) ? "" : ", in the first round";
    const row = annotation(html("b", {}, "Resumes here"), " after ", link, round);
    const values = locals.filter(({ name }) => name !== "_");
    return this._withValues(row, "the local variables", values);
  }

  /**
   * Fold the calls of one function from one line into what they changed.
   * @param {Call[]} calls
   */
  _helper(calls) {
    const { name, resumed_from: resumedFrom } = calls[0].invocation;
    const body = html("div", { class: "lk-helper" });

    const changes = changingWrites(calls);
    const changeChips = html(
      "span",
      { class: "lk-helper-changes" },
      changes.slice(0, MAX_LISTED_CHANGES).map((value) =>
        this._chip({ ...value, name: value.place })
      ),
      changes.length > MAX_LISTED_CHANGES &&
        html("small", {}, `and ${plural(changes.length - MAX_LISTED_CHANGES, "more change")}`),
    );
    /** @param {boolean} isOpen */
    const ontoggle = (isOpen) => {
      if (isOpen && !body.firstChild) body.append(this._calls(calls));
      body.hidden = !isOpen;
      changeChips.hidden = isOpen;
    };
    // The step begins in a helper that resumes.
    const isOpen = Boolean(this._openCall(calls) || (resumedFrom && !calls[0].source.is_given));
    ontoggle(isOpen);

    const mayBeMore = calls[0].origin.call.invocation.omitted_visits > 0;
    const label = calls.length > 1 ? `${name} ×${calls.length}${mayBeMore ? "+" : ""}` : name;
    const title = `Show or hide the code of ${name}`;
    const opener = toggle(label, { kind: "lk-helper-opener", title, isOpen, ontoggle });
    opener.addEventListener("click", () => body.hidden || revealStart(body));
    return { summary: [opener, changeChips], body };
  }

  /** @param {LineValue} value */
  _chip(value) {
    const { soleChanges = [], place } = value;
    // Of a large container, the items that changed say more than its abbreviation.
    const isAboutItems = isAbbreviated(value) && soleChanges.every(({ name }) => name !== place);
    const isRestored = soleChanges.some((change) => wasLostInCrash(change, this.step));
    const areFew = soleChanges.length > 0 && soleChanges.length <= MAX_LISTED_CHANGES;
    if (!areFew || !(isAboutItems || isRestored)) return valueChip(this.owner, value);
    return soleChanges.map((change) => changeChip(this.owner, change));
  }
}

/**
 * Scroll the panel, but not the notebook, so that an element begins in its upper half.
 * @param {HTMLElement} element
 */
function revealStart(element) {
  const panel = element.closest(".lk-step-body");
  const { top, height } = panel.getBoundingClientRect();
  const excess = element.getBoundingClientRect().top - top - height / 2;
  // Rectangles are magnified in the full screen, and scrolling is not.
  if (excess > 0) panel.scrollTop += excess * panel.clientHeight / height;
}

/** Two arrows that choose one of several rounds or calls. */
class Picker {
  /**
   * @param {string} noun
   * @param {string[]} labels
   * @param {(index: number) => void} draw A function that must put `element` on the page again.
   */
  constructor(noun, labels, draw) {
    this.labels = labels;
    this.draw = draw;
    this.index = 0;
    /** @param {string} text @param {string} title @param {number} direction */
    const arrow = (text, title, direction) => {
      const onclick = () => {
        this.choose((this.index + direction + labels.length) % labels.length);
        button.focus({ preventScroll: true });
      };
      const button = html("button", { type: "button", title, "aria-label": title, onclick }, text);
      return button;
    };
    this.previous = arrow("‹", `Previous ${noun}`, -1);
    this.label = html("span", { "aria-live": "polite" });
    const next = arrow("›", `Next ${noun}`, 1);
    this.element = html("span", { class: "lk-picker" }, this.previous, this.label, next);
  }

  /** @param {number} index */
  choose(index) {
    this.index = index;
    this.label.textContent = this.labels[index];
    this.draw(index);
  }

  /** @param {number} index */
  chooseAndFocus(index) {
    this.choose(index);
    this.previous.focus({ preventScroll: true });
  }
}

/**
 * Group the calls of one function that follow each other, such as the tasks of a `gather`.
 * @param {Call[]} calls
 */
function groupRepeated(calls) {
  /** @type {Call[][]} */
  const groups = [];
  for (const call of calls) {
    const previous = groups.at(-1)?.[0];
    const isRepeated = previous?.source === call.source &&
      previous.invocation.first_line === call.invocation.first_line;
    if (!isRepeated) groups.push([]);
    groups.at(-1).push(call);
  }
  return groups;
}

/**
 * Split the visits of a loop at those of its header. A coroutine may resume within a round.
 * @param {Statement} header
 * @param {Statement[]} body
 * @param {Visit[]} visits
 */
function roundsOf(header, body, visits) {
  /** @type {Visit[][]} */
  const rounds = [];
  for (const visit of visits) {
    if (visit.statement !== header && !body.includes(visit.statement)) continue;
    if (visit.statement === header || !rounds.length) rounds.push([]);
    rounds.at(-1).push(visit);
  }
  // A `for` runs once more, only to find that nothing is left.
  const [last, ...rest] = rounds.at(-1) ?? [];
  const isExhausted = last?.statement === header && !rest.length && last.outcome === null &&
    !last.helpers.length && last.values.every(isRead);
  return isExhausted && rounds.length > 1 ? rounds.slice(0, -1) : rounds;
}

/**
 * Return what a `for` iterates over. It evaluates that only in its first round.
 * @param {Statement} header
 * @param {Visit[][]} rounds
 */
function iterableOf(header, [[firstVisit]]) {
  if (header.text.startsWith("while") || firstVisit.statement !== header) return [];
  return firstVisit.values.filter(isRead);
}

/**
 * Remember that a value stands beside a statement, unless it is a read that was just shown.
 * @param {LineValue} value
 * @param {Statement} statement
 * @param {Scope} scope
 * @returns {boolean} Whether to show it.
 */
function noteShown(value, statement, { shown }) {
  const key = JSON.stringify([value.name, value.text, value.full_text, value.writer]);
  if (isRead(value) && statement.first - shown.get(key) <= REPEAT_DISTANCE) return false;
  shown.set(key, statement.last);
  return true;
}

/** @param {LineValue} write */
function leavesAsItWas(write) {
  return write.before === write.text && !write.changes && !isAbbreviated(write);
}

/**
 * Beside `return votes`, what it returns is enough, unless the variable has links of its own.
 * @param {LineValue} value
 * @param {Statement} statement
 */
function isOnlyReturned({ name, place, writer }, { text }) {
  return text === `return ${name}` && !place && !writer;
}

/**
 * Python reports no line such as `else:`. It has run if the statement below it has.
 * @param {Statement} statement
 * @param {Scope} scope
 */
function isEnteredClause({ text, last }, { call, visits }) {
  if (!/^(else|try|finally) *:/.test(text)) return false;
  const next = call.statements.find(({ first, isCode }) => first > last && isCode);
  return visits.some((visit) => visit.statement === next && !isResumption(visit));
}

/** @param {Call} call */
function headerOf({ statements }) {
  const header = statements.find(({ isCode, text }) => isCode && !text.startsWith("@"));
  return header && isDefinition(header) ? header : undefined;
}

/** @param {Call} call */
function docstringOf(call) {
  const header = headerOf(call);
  const next = header && call.statements[call.statements.indexOf(header) + 1];
  return next && isDocstring(next) ? next : undefined;
}

/**
 * Return the name under which a call's result stands among the values of its caller.
 * @param {Call} call
 */
function resultName({ invocation }) {
  return `${invocation.name}(…)`;
}

/** @param {Visit} visit */
function outcomeNote(visit) {
  const { call, outcome, raised } = visit;
  if (call.invocation.is_suspended && visit === call.visits.at(-1)) {
    return html("b", { class: "lk-condition lk-waits" }, "waits here");
  }
  if (raised) return html("b", { class: "lk-condition lk-exception" }, `raises ${raised}`);
  if (outcome === null) return null;
  return html("b", { class: classes("lk-condition", outcome && "lk-true") }, `${outcome}`);
}

/**
 * @param {Statement} statement
 * @param {object} options
 * @param {string} [options.kind] The row's CSS classes.
 * @param {Child[][]} [options.notes] For each line, what stands beside it, or else below it.
 * @param {Child} [options.ending] The content that follows the code directly.
 * @param {boolean} [options.isMarked]
 * @param {boolean} [options.isSkipped]
 */
function statementRow({ first, lines, text }, { kind, notes = [], ending, isMarked, isSkipped }) {
  const spokenState = isSkipped && html("span", { class: "lk-said" }, " did not run");
  const rows = lines.map((tokens, index) => {
    const isLast = index === lines.length - 1;
    const hasNotes = notes[index]?.flat(2).some(Boolean);
    const style = depthStyle(tokens);
    return html(
      "div",
      { class: "lk-code-line", style },
      html("i", {}, first + index, index === 0 && spokenState),
      html("code", {}, tokens.map(colouredToken), isLast && ending),
      hasNotes && html("span", { class: "lk-line-values" }, html("span", {}, notes[index])),
    );
  });
  const attributes = {
    class: classes("lk-statement", kind, isMarked && "lk-marked-line", !text && "lk-blank"),
    "aria-current": isMarked && "true",
    style: depthStyle(lines[0]),
  };
  return html("div", attributes, rows);
}

/** @param {Token[]} line */
function depthStyle(line) {
  return `--lk-depth:${indentationOf(line[0]?.text ?? "")}`;
}

/** @param {Token} token */
function colouredToken({ text, kind }) {
  return kind ? html("span", { class: `lk-py-${kind}` }, text) : text;
}

/**
 * Fold the middle of a long stretch that did not run. Its ends show which branch it is.
 * @param {Child[]} rows
 * @returns {Child}
 */
function foldMiddle(rows) {
  const middle = rows.slice(UNFOLDED_STATEMENTS, -UNFOLDED_STATEMENTS);
  if (middle.length < MIN_FOLDED_STATEMENTS) return rows;
  const folded = html("div", { hidden: true }, middle);
  const lineCount = folded.querySelectorAll(".lk-code-line").length;
  const opener = toggle(`${lineCount} more lines that did not run`, {
    kind: "lk-fold-opener",
    title: "Show or hide these lines",
    ontoggle: (isOpen) => (folded.hidden = !isOpen),
  });
  return [rows.slice(0, UNFOLDED_STATEMENTS), opener, folded, rows.slice(-UNFOLDED_STATEMENTS)];
}

/** @param {...Child} children */
function annotation(...children) {
  return html("div", { class: "lk-annotation" }, children);
}
