/*
 * Large attributes and disk values, which arrive as patches and are rebuilt only when they are read.
 * labkit/engine/data/large/transfer.py describes the column "patches", and patch.py a patch.
 *
 * A *lazy* object holds a `Version` in place of each such value, but its readers get ordinary
 * values. Spreading it or listing its entries rebuilds them all. So code that visits every event
 * joins such objects with `merged`, and looks into them with `held`.
 */

/** @import { EventKind } from "../base/kinds.js" */
/** @import { Patch, Patches, Value, Values } from "../types.d.ts" */

/**
 * A version stays whole, as a *keyframe*, if that takes no more than this many values for each
 * patch since the last keyframe. So memory grows with the number of patches, and rebuilding a
 * version again takes time in proportion to its size.
 */
const KEYFRAME_VALUES_PER_PATCH = 8;
/** A text counts as one value for each of this many characters. */
const CHARACTERS_PER_VALUE = 32;
/** Readers get the same object for this many versions of a value, and need not draw it again. */
const MAX_RECENT_VERSIONS = 3;
/** A text up to this length is patched at once, so that a role is never a `Version`. */
const MAX_SHORT_TEXT_LENGTH = 256;
/** An object with more names than this is not copied for each change. See `updated`. */
const MAX_COPIED_NAMES = 64;

const SURROGATE_PAIRS = /[\ud800-\udbff][\udc00-\udfff]/g;
const ORDINARY_PROPERTY = { writable: true, enumerable: true, configurable: true };
const HELD = Symbol("held");

/* --- Lazy objects --- */

/** @type {ProxyHandler<Values>} */
const LAZY = {
  get(values, name) {
    if (name === HELD) return values;
    const value = Reflect.get(values, name);
    return value instanceof Version ? value.read() : value;
  },
};

/**
 * Return what an object holds, with each large value left as a `Version`.
 * @template {object} T
 * @param {T} values
 * @returns {T}
 */
export function held(values) {
  return /** @type {Value} */ (values)[HELD] ?? values;
}

/**
 * Return `{...first, ...second}` without rebuilding any value.
 * @template {object} T
 * @param {T} first
 * @param {Partial<T>} second
 * @returns {T}
 */
export function merged(first, second) {
  const heldFirst = held(first);
  const heldSecond = held(second);
  const result = { ...heldFirst, ...heldSecond };
  return heldFirst === first && heldSecond === second ? result : lazy(result);
}

/**
 * Return an object with other names, without rebuilding any value.
 * @param {Values} values
 * @param {(name: string) => string} rename
 */
export function renamed(values, rename) {
  const entries = Object.entries(held(values)).map(([name, value]) => [rename(name), value]);
  const result = Object.fromEntries(entries);
  return held(values) === values ? result : lazy(result);
}

/**
 * Return `{[name]: merged(owner[name], changes)}`, in a time that does not grow with the number of
 * names in `owner[name]`. A store may write each of its thousands of keys to the disk separately.
 * @param {Values} owner
 * @param {string} name
 * @param {Values} changes
 * @returns {Values}
 */
export function updated(owner, name, changes) {
  let old = held(owner)[name];
  if (!(old instanceof Version)) {
    if (Object.keys(old).length <= MAX_COPIED_NAMES) return { [name]: merged(old, changes) };
    old = lazy(held(old));
  }
  return lazy({ [name]: new Version(old, { set: Object.entries(held(changes)) }) });
}

/**
 * @param {Values} values
 * @returns {Value}
 */
function lazy(values) {
  return new Proxy(values, LAZY);
}

/* --- Reading the column --- */

/** Puts the patches of events back into their data. It must be given every event, in order. */
export class PatchReader {
  /** @type {Map<string, Map<string, Value>>} By node and name, the latest value or `Version`. */
  _attributes = new Map();
  /** @type {Map<string, Map<string, Value>>} The same for the disks. */
  _disks = new Map();

  /**
   * Return an event's data with the values that its patches lead to. Neither is modified.
   * @param {EventKind} kind
   * @param {string} node
   * @param {Value} data It may be what another reader has returned, as in the prefix of a fork.
   * @param {Patches | null} [patches]
   * @returns {Value}
   */
  join(kind, node, data, patches) {
    if (kind === "damage") return { ...data, disk: this.join("disk", node, data.disk, patches) };
    if (kind !== "state" && kind !== "disk") return data;

    const latestByNode = kind === "state" ? this._attributes : this._disks;
    if (!latestByNode.has(node)) latestByNode.set(node, new Map());
    const latest = latestByNode.get(node);

    let values = held(data);
    if (patches) {
      values = { ...values };
      for (const [name, [, patch]] of Object.entries(patches)) {
        if (!latest.has(name)) throw new Error(`${node} has no earlier value of ${name} to patch`);
        values[name] = nextVersion(latest.get(name), patch);
      }
    }
    for (const name in values) latest.set(name, values[name]);
    return patches ? lazy(values) : data;
  }
}

/**
 * @param {Value} previous A value or a `Version`.
 * @param {Patch} patch
 */
function nextVersion(previous, patch) {
  const isShortText = typeof previous === "string" && previous.length <= MAX_SHORT_TEXT_LENGTH;
  const version = new Version(previous, patch);
  return isShortText ? version.read() : version;
}

/** A large value at one moment. It knows only earlier versions, so two runs can share it. */
export class Version {
  /** @type {Value} The whole value, if this is a keyframe. */
  _keyframe = undefined;

  /**
   * @param {Value} previous A value or a `Version`.
   * @param {Patch} patch
   */
  constructor(previous, patch) {
    this._previous = previous;
    this._patch = patch;
    /** @type {Map<Version, Value>} The values read last, of all that follow one whole value. */
    this._recent = previous instanceof Version ? previous._recent : new Map();
    /** @type {boolean} No patch in the column changes the type of a whole value. */
    this.isList = previous instanceof Version ? previous.isList : Array.isArray(previous);
  }

  /** Return the value. It shares its items with other versions, so it must not be modified. */
  read() {
    const recent = this._recent;
    const value = recent.get(this) ?? Version._rebuild(this);
    recent.delete(this);
    recent.set(this, value);
    if (recent.size > MAX_RECENT_VERSIONS) recent.delete(recent.keys().next().value);
    return value;
  }

  /**
   * Apply the patches since the nearest whole value, and leave keyframes on the way.
   * @param {Version} wanted
   */
  static _rebuild(wanted) {
    /** @type {Version[]} */
    const pending = [];
    /** @type {Value} */
    let start = wanted;
    while (start instanceof Version) {
      const whole = start._keyframe ?? start._recent.get(start);
      if (whole === undefined) pending.push(start);
      start = whole ?? start._previous;
    }

    let draft = new Draft(start);
    for (const version of pending.reverse()) {
      draft.apply(version._patch);
      if (draft.copiedCount <= draft.patchCount * KEYFRAME_VALUES_PER_PATCH) {
        version._keyframe = draft.finish();
        draft = new Draft(version._keyframe);
      }
    }
    return draft.finish();
  }
}

/* --- Applying patches --- */

/**
 * Applies patches to a value without modifying it. It copies each list or dict when a patch first
 * reaches it, and then changes that copy.
 */
class Draft {
  patchCount = 0;
  /** How many values it has copied, and so does not share with the start. */
  copiedCount = 0;

  /** @type {Set<Value>} */
  _copies = new Set();
  /** @type {Map<string, number>} The texts that it has made, with their lengths in code points. */
  _textLengths = new Map();
  /**
   * The keys of each copy that has gained one before its end. An object can only be reordered by
   * filling it anew, which `finish` does once for all patches.
   * @type {Map<Values, string[]>}
   */
  _keyOrders = new Map();

  /** @param {Value} value */
  constructor(value) {
    this._value = value;
  }

  /** @param {Patch} patch */
  apply(patch) {
    this._value = this._patched(this._value, patch);
    this.patchCount += 1;
  }

  /** Return the result. No further patch may be applied. */
  finish() {
    for (const [dict, keys] of this._keyOrders) {
      for (const key of keys) moveToEnd(dict, key);
    }
    return this._value;
  }

  /**
   * @param {Value} value
   * @param {Patch} patch
   * @returns {Value}
   */
  _patched(value, patch) {
    if ("value" in patch) return patch.value;
    if (!Object.keys(patch).length) return value;
    if (typeof value === "string") return this._patchedText(value, patch);

    const copy = this._copies.has(value) ? value : this._copy(value);
    for (const [key, inner] of patch.edit ?? []) copy[key] = this._patched(copy[key], inner);
    if (Array.isArray(copy)) spliceList(copy, patch);
    else this._patchDict(copy, patch);
    return copy;
  }

  /** @param {Value} collection */
  _copy(collection) {
    const isList = Array.isArray(collection);
    const copy = isList ? collection.slice() : merged(collection, {});
    this.copiedCount += (isList ? copy : Object.keys(held(copy))).length;
    this._copies.add(copy);
    return copy;
  }

  /**
   * @param {string} text
   * @param {Patch} patch
   */
  _patchedText(text, { splice = [] }) {
    let length = this._textLengths.get(text) ?? countCodePoints(text);
    // A result that a further patch replaces takes no memory.
    if (!this._textLengths.delete(text)) this.copiedCount += length / CHARACTERS_PER_VALUE;
    for (const [start, count, inserted] of splice.toReversed()) {
      const head = text.slice(0, indexAt(text, length, start));
      text = head + inserted + text.slice(indexAt(text, length, start + count));
      length += countCodePoints(inserted) - count;
    }
    this._textLengths.set(text, length);
    return text;
  }

  /**
   * @param {Values} dict
   * @param {Patch} patch
   */
  _patchDict(dict, { remove = [], set = [], before = [], last = [] }) {
    if (before.length && !this._keyOrders.has(dict)) this._keyOrders.set(dict, Object.keys(dict));
    const keys = this._keyOrders.get(dict);

    for (const key of remove) {
      delete dict[key];
      keys?.splice(keys.indexOf(key), 1);
    }
    for (const [key, item] of set) {
      if (keys && !Object.hasOwn(dict, key)) keys.push(key);
      assign(dict, key, item);
    }
    if (!keys) {
      for (const key of last) moveToEnd(dict, key);
      return;
    }
    for (const key of [...before.flatMap(([, row]) => row), ...last]) {
      keys.splice(keys.lastIndexOf(key), 1);
    }
    for (const [followingKey, row] of before) {
      replaceRange(keys, keys.indexOf(followingKey), 0, row);
    }
    replaceRange(keys, keys.length, 0, last);
  }
}

/**
 * @param {Values} dict
 * @param {string} key
 */
function moveToEnd(dict, key) {
  const item = dict[key];
  delete dict[key];
  assign(dict, key, item);
}

/**
 * Assign a key as `JSON.parse` does, for which "__proto__" is a key like any other.
 * @param {Values} dict
 * @param {string} key
 * @param {Value} value
 */
function assign(dict, key, value) {
  if (key !== "__proto__") dict[key] = value;
  else Object.defineProperty(dict, key, { value, ...ORDINARY_PROPERTY });
}

/**
 * Apply a patch's splices from the last to the first, so that none moves another.
 * @param {Value[]} list
 * @param {Patch} patch
 */
function spliceList(list, { splice = [] }) {
  for (const [start, count, items] of splice.toReversed()) replaceRange(list, start, count, items);
}

/**
 * Like `list.splice(start, count, ...items)`, which overflows the stack with very many items.
 * @param {Value[]} list
 * @param {number} start
 * @param {number} count
 * @param {Value[]} items
 */
function replaceRange(list, start, count, items) {
  const maxArguments = 10_000;
  list.splice(start, count);
  for (let done = 0; done < items.length; done += maxArguments) {
    list.splice(start + done, 0, ...items.slice(done, done + maxArguments));
  }
}

/**
 * Return the index in a text of a position, which counts code points, as Python does.
 * @param {string} text
 * @param {number} length In code points. With it, a position near the end is found at once.
 * @param {number} position
 */
function indexAt(text, length, position) {
  if (length === text.length) return position;
  let index = text.length;
  for (let left = length - position; left > 0; left -= 1) {
    index -= text.codePointAt(index - 2) > 0xffff ? 2 : 1;
  }
  return index;
}

/** @param {string} text */
function countCodePoints(text) {
  return text.length - (text.match(SURROGATE_PAIRS)?.length ?? 0);
}
