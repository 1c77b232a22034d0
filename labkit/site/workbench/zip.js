/* Writes zip files without compression, and reads them with or without it (PKWARE's APPNOTE,
 * section 4.3). A zip file has a local header before each file's data, then a central directory
 * with an entry for each file, and then an end record. All numbers are little-endian. */

const LOCAL_SIGNATURE = 0x04034b50;
const CENTRAL_SIGNATURE = 0x02014b50;
const END_SIGNATURE = 0x06054b50;

/* The sizes of the records without their names and comments, and the offsets of their fields. */
const LOCAL_HEADER = { size: 30, nameLength: 26, extraLength: 28 };
const CENTRAL_HEADER = {
  size: 46,
  method: 10,
  crc: 16,
  compressedSize: 20,
  nameLength: 28,
  extraLength: 30,
  commentLength: 32,
  localOffset: 42,
};
const END_RECORD = { size: 22, directoryOffset: 16 };

const ZIP_VERSION = 20; /* Version 2.0 of the format. */
const UTF8_NAMES_FLAG = 0x800; /* The flag that says that file names are in UTF-8. */
const METHOD_UNCOMPRESSED = 0;
const CRC_POLYNOMIAL = 0xedb88320;

/** @param {Uint8Array} bytes */
function crc32(bytes) {
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) {
      crc = crc & 1 ? (crc >>> 1) ^ CRC_POLYNOMIAL : crc >>> 1;
    }
  }
  return ~crc >>> 0;
}

/** Encodes 16-bit numbers as bytes. @param {...number} values */
function uint16(...values) {
  return values.flatMap((value) => [value & 255, (value >>> 8) & 255]);
}

/** Encodes 32-bit numbers as bytes. @param {...number} values */
function uint32(...values) {
  return values.flatMap((value) => uint16(value, value >>> 16));
}

/**
 * The fields that a file's local header and its entry in the directory have in common.
 * @param {Uint8Array} name @param {Uint8Array} bytes @param {Date} modifiedAt
 */
function commonFields(name, bytes, modifiedAt) {
  /* The time and the date are bit fields in the format of MS-DOS. */
  const time = modifiedAt.getHours() << 11 | modifiedAt.getMinutes() << 5;
  const date = (modifiedAt.getFullYear() - 1980) << 9 | (modifiedAt.getMonth() + 1) << 5 |
    modifiedAt.getDate();
  return [
    ...uint16(ZIP_VERSION, UTF8_NAMES_FLAG, METHOD_UNCOMPRESSED, time, date),
    ...uint32(crc32(bytes), bytes.length, bytes.length),
    ...uint16(name.length, /* no extra field */ 0),
  ];
}

/** @param {Map<string, Uint8Array<ArrayBuffer>>} files by path @returns {Blob} */
export function zip(files) {
  const now = new Date();
  const parts = [];
  const directory = [];
  let offset = 0;
  for (const [path, bytes] of files) {
    const name = new TextEncoder().encode(path);
    const fields = commonFields(name, bytes, now);
    parts.push(Uint8Array.from([...uint32(LOCAL_SIGNATURE), ...fields, ...name]), bytes);

    directory.push(...uint32(CENTRAL_SIGNATURE), ...uint16(ZIP_VERSION), ...fields);
    directory.push(...uint16(0, 0, 0), ...uint32(0)); /* no comment, disk number or attributes */
    directory.push(...uint32(offset), ...name);
    offset += LOCAL_HEADER.size + name.length + bytes.length;
  }

  const endRecord = [
    ...uint32(END_SIGNATURE),
    ...uint16(0, 0), /* disk numbers */
    ...uint16(files.size, files.size),
    ...uint32(directory.length, offset),
    ...uint16(0), /* no comment */
  ];
  return new Blob([...parts, Uint8Array.from([...directory, ...endRecord])], {
    type: "application/zip",
  });
}

/**
 * Returns the files of a zip file by path. Throws if it is damaged.
 * @param {Blob} blob @returns {Promise<Map<string, Uint8Array<ArrayBuffer>>>}
 */
export async function unzip(blob) {
  const view = new DataView(await blob.arrayBuffer());
  const read16 = (/** @type {number} */ offset) => view.getUint16(offset, true);
  const read32 = (/** @type {number} */ offset) => view.getUint32(offset, true);

  /* A comment may follow the end record, so search backwards for its signature. */
  let endOffset = view.byteLength - END_RECORD.size;
  while (endOffset >= 0 && read32(endOffset) !== END_SIGNATURE) endOffset -= 1;
  if (endOffset < 0) throw new Error("it is not a zip file");

  const files = new Map();
  let entryOffset = read32(endOffset + END_RECORD.directoryOffset);
  while (read32(entryOffset) === CENTRAL_SIGNATURE) {
    const nameStart = entryOffset + CENTRAL_HEADER.size;
    const nameEnd = nameStart + read16(entryOffset + CENTRAL_HEADER.nameLength);
    const path = await blob.slice(nameStart, nameEnd).text();

    const headerOffset = read32(entryOffset + CENTRAL_HEADER.localOffset);
    const dataStart = headerOffset + LOCAL_HEADER.size +
      read16(headerOffset + LOCAL_HEADER.nameLength) +
      read16(headerOffset + LOCAL_HEADER.extraLength);
    let stream = blob.slice(
      dataStart,
      dataStart + read32(entryOffset + CENTRAL_HEADER.compressedSize),
    ).stream();
    if (read16(entryOffset + CENTRAL_HEADER.method) !== METHOD_UNCOMPRESSED) {
      stream = stream.pipeThrough(new DecompressionStream("deflate-raw"));
    }
    const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
    if (crc32(bytes) !== read32(entryOffset + CENTRAL_HEADER.crc)) {
      throw new Error(`${path} is damaged`);
    }
    if (!path.endsWith("/")) files.set(path, bytes);

    entryOffset = nameEnd + read16(entryOffset + CENTRAL_HEADER.extraLength) +
      read16(entryOffset + CENTRAL_HEADER.commentLength);
  }
  return files;
}
