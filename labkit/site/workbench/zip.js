/* Writes zip files without compression, and reads them with or without (PKWARE's APPNOTE, section 4.3). */

const [LOCAL, CENTRAL, END] = [0x04034b50, 0x02014b50, 0x06054b50];
const UTF8 = 0x800;

/** @param {Uint8Array} bytes */
function crc32(bytes) {
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (0xedb88320 & -(crc & 1));
  }
  return ~crc;
}

const u16 = (/** @type {number[]} */ ...values) =>
  values.flatMap((value) => [value & 255, (value >>> 8) & 255]);
const u32 = (/** @type {number[]} */ ...values) =>
  values.flatMap((value) => u16(value, value >>> 16));

/** @param {Map<string, Uint8Array<ArrayBuffer>>} files by path @returns {Blob} */
export function zip(files) {
  const now = new Date();
  const time = now.getHours() << 11 | now.getMinutes() << 5;
  const date = (now.getFullYear() - 1980) << 9 | (now.getMonth() + 1) << 5 | now.getDate();
  const parts = [];
  const directory = [];
  let offset = 0;
  for (const [path, bytes] of files) {
    const name = new TextEncoder().encode(path);
    const sizes = u32(crc32(bytes), bytes.length, bytes.length);
    const header = [...u16(20, UTF8, 0, time, date), ...sizes, ...u16(name.length, 0)];
    parts.push(Uint8Array.from([...u32(LOCAL), ...header, ...name]), bytes);
    directory.push(
      ...u32(CENTRAL),
      ...u16(20),
      ...header,
      ...u16(0, 0, 0),
      ...u32(0, offset),
      ...name,
    );
    offset += 30 + name.length + bytes.length;
  }
  const end = [
    ...u32(END),
    ...u16(0, 0, files.size, files.size),
    ...u32(directory.length, offset),
    ...u16(0),
  ];
  return new Blob([...parts, Uint8Array.from([...directory, ...end])], { type: "application/zip" });
}

/** @param {Blob} blob @returns {Promise<Map<string, Uint8Array>>} the files by path; throws if the zip is damaged */
export async function unzip(blob) {
  const view = new DataView(await blob.arrayBuffer());
  const short = (/** @type {number} */ at) => view.getUint16(at, true);
  const long = (/** @type {number} */ at) => view.getUint32(at, true);
  let end = view.byteLength - 22;
  while (end >= 0 && long(end) !== END) end -= 1;
  if (end < 0) throw new Error("it is not a zip file");
  const files = new Map();
  for (
    let at = long(end + 16);
    long(at) === CENTRAL;
    at += 46 + short(at + 28) + short(at + 30) + short(at + 32)
  ) {
    const path = await blob.slice(at + 46, at + 46 + short(at + 28)).text();
    const local = long(at + 42);
    const start = local + 30 + short(local + 26) + short(local + 28);
    const stored = blob.slice(start, start + long(at + 20)).stream();
    const stream = short(at + 10)
      ? stored.pipeThrough(new DecompressionStream("deflate-raw"))
      : stored;
    const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
    if (crc32(bytes) >>> 0 !== long(at + 16)) throw new Error(`${path} is damaged`);
    if (!path.endsWith("/")) files.set(path, bytes);
  }
  return files;
}
