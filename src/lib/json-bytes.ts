// Writes JSON directly to bytes, for responses with thousands of numbers. Typed arrays become JSON arrays, in
// a quarter of the time that JSON.stringify takes.

/** Values are rounded to two decimal places. */
export type NumberColumn = Uint8Array | Uint32Array | Float64Array;

/** `T` with typed arrays in place of its number arrays. */
export type InColumns<T> = T extends readonly number[]
  ? NumberColumn
  : T extends object
    ? { readonly [Key in keyof T]: InColumns<T[Key]> }
    : T;

export function jsonBytes(value: unknown): Uint8Array {
  const writer = new JsonWriter();
  writer.value(value);
  return writer.done();
}

/** Enough for the longest number on the fast path, including its comma. */
const numberBytesMax = 16;
/** The fast path needs an integer part that fits in 31 bits. */
const digitsBelow = 2 ** 31 - 1;
const [comma, minus, point, zero] = [0x2c, 0x2d, 0x2e, 0x30];

class JsonWriter {
  #bytes = Buffer.allocUnsafeSlow(64 * 1024);
  #length = 0;

  done(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  value(value: unknown): void {
    if (isColumn(value)) return this.#numbers(value);
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      return this.#text(JSON.stringify(value));
    }
    let before = "{";
    for (const [name, part] of Object.entries(value)) {
      this.#text(`${before}${JSON.stringify(name)}:`);
      this.value(part);
      before = ",";
    }
    this.#text(before === "{" ? "{}" : "}");
  }

  #text(text: string): void {
    this.#room(text.length * 3);
    this.#length += this.#bytes.write(text, this.#length);
  }

  #numbers(column: NumberColumn): void {
    this.#text("[");
    for (let i = 0; i < column.length; i++) {
      if (i > 0) this.#bytes[this.#length++] = comma;
      this.#number(column[i] ?? 0);
    }
    this.#text("]");
  }

  #number(value: number): void {
    this.#room(numberBytesMax);
    const hundredths = Math.round(Math.abs(value) * 100);
    const whole = Math.floor(hundredths / 100);
    if (!(whole < digitsBelow)) return this.#text(JSON.stringify(value));
    if (value < 0 && hundredths > 0) this.#bytes[this.#length++] = minus;
    this.#digits(whole);
    const part = hundredths - whole * 100;
    if (part === 0) return;
    this.#bytes[this.#length++] = point;
    const tenths = (part / 10) | 0;
    this.#bytes[this.#length++] = zero + tenths;
    if (part > tenths * 10) this.#bytes[this.#length++] = zero + part - tenths * 10;
  }

  #digits(value: number): void {
    let end = this.#length + 1;
    for (let above = 10; above <= value; above *= 10) end++;
    this.#length = end;
    for (let rest = value, at = end - 1; ; at--) {
      const tens = (rest / 10) | 0;
      this.#bytes[at] = zero + rest - tens * 10;
      rest = tens;
      if (rest === 0) return;
    }
  }

  #room(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

function isColumn(value: unknown): value is NumberColumn {
  return (
    value instanceof Float64Array || value instanceof Uint32Array || value instanceof Uint8Array
  );
}
