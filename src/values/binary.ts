// Converts typed arrays to and from base64. It uses Node's Buffer, which is many times as fast as `atob`.
// A producer on an edge runtime may have only the latter.

import { BadValue } from "./bad-value.ts";

interface NodeBuffer extends Uint8Array {
  toString(encoding?: "base64"): string;
  write(text: string, encoding: "base64"): number;
}

declare const Buffer: {
  from(buffer: ArrayBufferLike, offset?: number, length?: number): NodeBuffer;
  isBuffer(value: unknown): boolean;
};

declare function atob(text: string): string;
declare function btoa(text: string): string;

const hasBuffer = () => typeof Buffer !== "undefined";

type View = (new (buffer: ArrayBuffer) => unknown) & { readonly BYTES_PER_ELEMENT?: number };

let bufferFields: PropertyDescriptorMap = {};

/** Adds hidden fields to the Buffers that this module decodes. Only the slot of an old bundle does that. */
export function setBufferFields(fields: PropertyDescriptorMap): void {
  bufferFields = fields;
}

export function isBuffer(value: unknown): boolean {
  // `isView` comes first, because `Buffer.isBuffer` uses `instanceof`, which would test a step's error against a class
  // that a replay cannot know.
  return ArrayBuffer.isView(value) && hasBuffer() && Buffer.isBuffer(value);
}

export function toBase64(value: ArrayBuffer | ArrayBufferView): string {
  const bytes = ArrayBuffer.isView(value)
    ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
    : new Uint8Array(value);
  if (!hasBuffer()) return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}

/** `type` is one of `binaryTypes`. Only the bytes in a view's own range are copied. */
export function copyBinary(type: string, value: ArrayBuffer | ArrayBufferView): object {
  if (!ArrayBuffer.isView(value)) return value.slice(0);
  const buffer = value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength);
  if (isBuffer(value)) return Buffer.from(buffer);
  return Reflect.construct(Reflect.get(globalThis, type), [buffer]);
}

/** `type` is one of `binaryTypes`. The result owns its memory, so it is aligned and can be transferred. */
export function fromBase64(type: string, text: string): unknown {
  const padding = text.endsWith("==") ? 2 : Number(text.endsWith("="));
  const buffer = new ArrayBuffer(Math.floor(((text.length - padding) * 3) / 4));
  const bytes = hasBuffer() ? Buffer.from(buffer) : new Uint8Array(buffer);
  const fits = padding > 0 ? text.length % 4 === 0 : text.length % 4 !== 1;
  // Node skips characters that are not base64, and then writes too few bytes.
  if (!fits || writeBase64(bytes, text) !== bytes.length) {
    throw new BadValue(`the ${type} data is not valid base64`);
  }
  if (type === "Buffer") return Object.defineProperties(bytes, bufferFields);
  if (type === "ArrayBuffer") return buffer;
  // The other binary types are global classes with this constructor.
  const view = Reflect.get(globalThis, type) as View | undefined;
  if (!view) throw new BadValue(`this version of Node does not support ${type}. Upgrade Node`);
  const width = view.BYTES_PER_ELEMENT ?? 1;
  if (bytes.length % width === 0) return new view(buffer);
  throw new BadValue(`the ${type} has ${bytes.length} bytes, which is not a multiple of ${width}`);
}

function writeBase64(bytes: NodeBuffer | Uint8Array, text: string): number {
  if ("write" in bytes) return bytes.write(text, "base64");
  const chars = atob(text);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  return chars.length;
}
