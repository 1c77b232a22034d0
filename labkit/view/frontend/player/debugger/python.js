/* Just enough of Python's syntax to colour code, and to see where its statements and blocks end. */

const KEYWORDS = (
  "and as assert async await break case class continue def del elif else except finally for from " +
  "global if import in is lambda match nonlocal not or pass raise return try while with yield"
).split(" ");
const CONSTANTS = ["None", "True", "False"];

const COMMENT = /#.*/;
const LONG_STRING = /[bfrtu]{0,2}(?:"""[^]*?(?:"""|$)|'''[^]*?(?:'''|$))/;
const SHORT_STRING = /[bfrtu]{0,2}(?:"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?)/;
const TOKEN = new RegExp(
  `(?<comment>${COMMENT.source})|(?<string>${LONG_STRING.source}|${SHORT_STRING.source})|` +
    /(?<constant>\d[\w.]*)|\w+| +|[^]/.source,
  "gi",
);

/** @typedef {{text: string, kind: "comment" | "string" | "constant" | "keyword" | ""}} Token */

/**
 * A simple statement, the header of a compound one, a comment or a blank line.
 * @typedef {object} Statement
 * @property {number} first The number of its first line.
 * @property {number} last
 * @property {Token[][]} lines
 * @property {string} text Without its indentation.
 * @property {number} depth The statement's indentation.
 * @property {boolean} isCode False for a comment or a blank line.
 */

/**
 * Split some lines into statements, and remove the indentation of the first from all.
 * @param {string[]} lines
 * @param {number} firstNumber The number of the first line.
 * @returns {Statement[]}
 */
export function statementsOf(lines, firstNumber) {
  const margin = indentationOf(lines[0]);
  const code = lines.map((line) => line.slice(Math.min(margin, indentationOf(line)))).join("\n");

  /** @type {Statement[]} */
  const statements = [];
  /** @type {Token[][]} */
  let tokenLines = [[]];
  let openBrackets = 0;
  const endStatement = () => {
    const first = (statements.at(-1)?.last ?? firstNumber - 1) + 1;
    const text = tokenLines.map((tokens) => tokens.map(({ text }) => text).join("")).join("\n");
    statements.push({
      first,
      last: first + tokenLines.length - 1,
      lines: tokenLines,
      text: text.trim(),
      depth: indentationOf(text),
      isCode: /^\s*[^\s#]/.test(text),
    });
    tokenLines = [[]];
  };

  for (const { text, kind } of tokensOf(code)) {
    if (/^[([{]$/.test(text)) openBrackets += 1;
    if (/^[)\]}]$/.test(text)) openBrackets -= 1;
    if (text === "\n" && openBrackets <= 0 && tokenLines.at(-1).at(-1)?.text !== "\\") {
      endStatement();
      continue;
    }
    for (const [index, part] of text.split("\n").entries()) {
      if (index > 0) tokenLines.push([]);
      if (part) tokenLines.at(-1).push({ text: part, kind });
    }
  }
  endStatement();
  return statements;
}

/**
 * @param {string} code
 * @returns {Token[]}
 */
export function tokensOf(code) {
  return [...code.matchAll(TOKEN)].map(({ 0: text, groups, index }) => {
    if (groups.comment) return { text, kind: "comment" };
    if (groups.string) return { text, kind: "string" };
    if (groups.constant || CONSTANTS.includes(text)) return { text, kind: "constant" };
    const isKeyword = KEYWORDS.includes(text) && code[index - 1] !== ".";
    return { text, kind: isKeyword ? "keyword" : "" };
  });
}

/** @param {string} line */
export function indentationOf(line) {
  return line.search(/\S|$/);
}

/** @param {Statement} statement */
export function isDefinition({ text }) {
  return /^(async )?def /.test(text);
}

/** @param {Statement} statement */
export function isLoop({ text }) {
  return /^(async for|for|while)\b/.test(text);
}

/** @param {Statement} statement */
export function isDocstring({ text }) {
  return /^r?("""|''')/.test(text);
}

/**
 * Return a statement together with the block below it, if it has one.
 * @param {Statement[]} statements
 * @param {number} index
 */
export function blockAt(statements, index) {
  let end = index + 1;
  for (let next = end; next < statements.length; next += 1) {
    if (!statements[next].isCode) continue;
    if (statements[next].depth <= statements[index].depth) break;
    end = next + 1;
  }
  return statements.slice(index, end);
}

/**
 * Find the innermost function whose body has a line.
 * @param {Statement[]} statements The statements of a whole source.
 * @param {number} line
 * @returns {{name: string, first: number, last: number}} With its decorators. Only the line
 *   itself, if it is in no function.
 */
export function functionAround(statements, line) {
  const index = statements.findLastIndex((statement, index) =>
    statement.first < line && isDefinition(statement) &&
    line <= blockAt(statements, index).at(-1).last
  );
  if (index < 0) return { name: "", first: line, last: line };

  let start = index;
  while (statements[start - 1]?.text.startsWith("@")) start -= 1;
  return {
    name: statements[index].text.match(/def +([^([]*)/)[1],
    first: statements[start].first,
    last: blockAt(statements, index).at(-1).last,
  };
}
