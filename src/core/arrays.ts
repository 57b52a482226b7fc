// Allocates the typed arrays that the state keeps: columns, inputs and their offsets.
//
// An ordinary buffer comes from malloc, which keeps most freed memory for later. A master would stay as large
// as its largest job. V8 maps a resizable buffer straight from the operating system, and unmaps it when it is
// collected. So large arrays get a resizable buffer, although they are never resized.

/** Smaller arrays are not worth a system call. */
const mappedBytesMin = 64 * 1024;

interface ArrayKind<T> {
  new (length: number): T;
  new (buffer: ArrayBuffer, byteOffset: number, length: number): T;
  readonly BYTES_PER_ELEMENT: number;
}

/** Returns an array of zeros. */
export function allocate<T>(Kind: ArrayKind<T>, length: number): T {
  const bytes = length * Kind.BYTES_PER_ELEMENT;
  if (bytes < mappedBytesMin) return new Kind(length);
  return new Kind(new ArrayBuffer(bytes, { maxByteLength: bytes }), 0, length);
}

/** Returns an array with a copy of the bytes, which need not be aligned. */
export function copyAs<T extends ArrayBufferView>(Kind: ArrayKind<T>, bytes: Uint8Array): T {
  const copy = allocate(Kind, bytes.length / Kind.BYTES_PER_ELEMENT);
  bytesOf(copy).set(bytes);
  return copy;
}

/** Returns the array's own memory as bytes. */
export function bytesOf(array: ArrayBufferView): Uint8Array {
  // Reading `buffer` moves a tiny array out of V8's heap, which costs time and memory.
  if (array instanceof Uint8Array) return array;
  return new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
}
