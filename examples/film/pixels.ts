/** Packs pixels for JSON as a PNG in base64, which the dashboard shows while the film renders. */
import { crc32, deflateSync, inflateSync } from "node:zlib";

const SIGNATURE = Buffer.from("89504e470d0a1a0a", "hex");
/** A row that begins with this byte holds the differences from the previous pixel. */
const DIFFERENCES = 1;
/** Where `packPixels` puts the width and the deflated rows. */
const WIDTH_AT = 16;
const ROWS_AT = 41;

/** About half the bytes: a tile of the default film fits into 16 KiB, base64 included. */
export function packPixels(rgb: Uint8Array, width: number): string {
  const rows = cut(rgb, width * 3).map((row) =>
    Uint8Array.of(DIFFERENCES, ...row.map((value, i) => value - (row[i - 3] ?? 0))),
  );
  const eightBitRgb = Uint8Array.of(8, 2, 0, 0, 0);
  return Buffer.concat([
    SIGNATURE,
    chunk("IHDR", word(width), word(rows.length), eightBitRgb),
    chunk("IDAT", deflateSync(Buffer.concat(rows), { level: 9 })),
    chunk("IEND"),
  ]).toString("base64");
}

/** Reads only what `packPixels` writes. */
export function unpackPixels(packed: string): Uint8Array {
  const png = Buffer.from(packed, "base64");
  const data = inflateSync(png.subarray(ROWS_AT, ROWS_AT + png.readUInt32BE(ROWS_AT - 8)));
  const rows = cut(data, 1 + png.readUInt32BE(WIDTH_AT) * 3).map((row) => row.subarray(1));
  for (const row of rows) {
    for (let i = 3; i < row.length; i++) row[i] = (row[i] ?? 0) + (row[i - 3] ?? 0);
  }
  return Uint8Array.from(Buffer.concat(rows));
}

function cut(bytes: Uint8Array, size: number): Uint8Array[] {
  return Array.from({ length: bytes.length / size }, (_, n) =>
    bytes.subarray(n * size, (n + 1) * size),
  );
}

function chunk(name: string, ...parts: Uint8Array[]): Buffer {
  const body = Buffer.concat([Buffer.from(name), ...parts]);
  return Buffer.concat([word(body.length - name.length), body, word(crc32(body))]);
}

function word(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
