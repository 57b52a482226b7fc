// Reads and writes JSON without rounding its numbers. JSON.parse turns 1234567890123456789 into
// 1234567890123456800.
//
// A reviver sees the digits, and `JSON.rawJSON` writes them. But in Node 26 both overflow the stack before the 10,000 levels
// that a value may have, and a reviver loses the order of keys such as "2025".

/** A value that is encoded already. */
export class JsonText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A number that is written with the digits it was read with. */
export class JsonNumber extends JsonText {
  /** Only `stringifyExact` and `encodeValue` can write the digits. */
  toJSON(): number {
    return Number(this.text);
  }
}

/** Converts the text of a number to the value that represents it. */
export type ReadNumber = (text: string) => unknown;

/** Whether a double would lose a digit of this number, or the number is out of a double's range. */
export function isRounded(text: string): boolean {
  if (text.length <= 15 && !/e/i.test(text)) return false;
  const value = Number(text);
  if (!Number.isFinite(value)) return true;
  const digits = digitsOf(text);
  if (digits === digitsOf(String(value))) return false;
  if (isWhole(text)) return true;
  // C and NumPy write a double with more digits than JavaScript does: 0.10000000000000001.
  return digits.length > 100 || digits !== digitsOf(value.toPrecision(digits.length));
}

export function isWhole(text: string): boolean {
  return /^-?\d+$/.test(text);
}

/** The significant digits: "12" for -0.0120e5. */
function digitsOf(text: string): string {
  const digits = text.replace(/e.*|[-.]/gi, "").replace(/^0+/, "");
  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  return digits.slice(0, end);
}

/** A quick check that matches every number for which `isRounded` is true. It may have false positives. */
export function mayRound(json: string): boolean {
  return /\d[\d.]{15}|\d[eE][-+]?\d{3,}(?!\w)/.test(json);
}

/** Like JSON.parse, but a number that would be rounded becomes a `JsonNumber`. */
export function parseExact(json: string): unknown {
  if (!mayRound(json)) return JSON.parse(json);
  return parseWith(json, (text) => (isRounded(text) ? new JsonNumber(text) : Number(text)));
}

/** Like JSON.parse, but `readNumber` reads the numbers, and objects keep the order of their keys. */
export function parseWith(
  json: string,
  readNumber: ReadNumber,
  readOther: (text: string) => unknown = JSON.parse,
): unknown {
  // This throws the usual errors, so the loop sees only valid JSON.
  JSON.parse(json);
  const outer: unknown[][] = [];
  let items: unknown[] = [];
  eachToken(json, (token) => {
    if (token === "[" || token === "{") {
      outer.push(items);
      items = [];
    } else if (token === "]" || token === "}") {
      // The copy has no spare room, which would triple the size of a short array.
      const value = token === "]" ? items.slice() : objectInOrder(pairsOf(items));
      items = outer.pop() ?? [];
      items.push(value);
    } else {
      items.push(isNumber(token) ? readNumber(token) : readOther(token));
    }
  });
  return items[0];
}

function pairsOf(items: readonly unknown[]): [string, unknown][] {
  const pairs: [string, unknown][] = [];
  for (let i = 0; i < items.length; i += 2) {
    const key = items[i];
    pairs.push([String(key instanceof JsonText ? JSON.parse(key.text) : key), items[i + 1]]);
  }
  return pairs;
}

/** Like Object.fromEntries, which would sort keys such as "2025" and put them first. */
export function objectInOrder(pairs: readonly (readonly [string, unknown])[]): object {
  if (!pairs.some(([key]) => isWhole(key))) return Object.fromEntries(pairs);
  const keys = [...new Set(pairs.map(([key]) => key))];
  // The highest index makes V8 use a hash table. Otherwise the key "1000" would allocate an array of 12 kB.
  const object = Object.fromEntries([[indexMax, null], ...pairs]);
  if (!keys.includes(indexMax)) delete object[indexMax];
  return new Proxy(object, { ownKeys: () => keys });
}

const indexMax = "4294967294";
/** Pieces are joined in chunks, because each piece of a string that grows by `+=` would take 32 extra bytes. */
const piecesPerChunk = 4_096;

/** Like JSON.stringify for what `parseExact` and `parseWith` return, at any depth. */
export function stringifyExact(value: unknown, writeNumber: WriteNumber = JSON.stringify): string {
  let json = "";
  const pieces: string[] = [];
  const open: Iterator<string | object, undefined>[] = [
    [textOrContainer(value, writeNumber)].values(),
  ];
  for (let inner = open.at(-1); inner; inner = open.at(-1)) {
    const next = inner.next().value;
    if (next === undefined) open.pop();
    else if (typeof next !== "string") open.push(piecesOf(next, writeNumber));
    else if (pieces.push(next) === piecesPerChunk) json += pieces.splice(0).join("");
  }
  return json + pieces.join("");
}

type WriteNumber = (value: number) => string;

function textOrContainer(value: unknown, writeNumber: WriteNumber): string | object {
  if (typeof value === "number") return writeNumber(value);
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "null";
  return value instanceof JsonText ? value.text : value;
}

/** Serializes `fields` together with one more field whose value is already encoded. */
export function withField(fields: object, name: string, json: string): string {
  const others = JSON.stringify(fields).slice(0, -1);
  return `${others}${others === "{" ? "" : ","}"${name}":${json}}`;
}

function* piecesOf(
  container: object,
  writeNumber: WriteNumber,
): Generator<string | object, undefined> {
  const isList = Array.isArray(container);
  let comma = "";
  yield isList ? "[" : "{";
  for (const [key, part] of isList ? container.entries() : Object.entries(container)) {
    if (!isList && part === undefined) continue;
    yield isList ? comma : `${comma}${JSON.stringify(key)}:`;
    yield textOrContainer(part, writeNumber);
    comma = ",";
  }
  yield isList ? "]" : "}";
}

/** JSON.stringify is recursive for some values, such as those with integer keys, and overflows not far beyond this depth. */
const stringifyDepthMax = 2_000;

/** Whether JSON.stringify can safely write the value of this text again. */
export function fitsStack(json: string): boolean {
  if (json.length <= 2 * stringifyDepthMax) return true;
  let depth = 0;
  for (let at = 0; at < json.length && depth <= stringifyDepthMax; at++) {
    const char = json[at];
    if (char === '"') at = stringEnd(json, at) - 1;
    else if (char === "[" || char === "{") depth++;
    else if (char === "]" || char === "}") depth--;
  }
  return depth <= stringifyDepthMax;
}

/** Replaces the numbers of JSON text for which `replace` returns other JSON. */
export function replaceNumbers(
  json: string,
  replace: (text: string) => string | undefined,
): string {
  let replaced = "";
  let from = 0;
  eachToken(json, (token, at) => {
    const other = isNumber(token) ? replace(token) : undefined;
    if (other === undefined) return;
    replaced += json.slice(from, at) + other;
    from = at + token.length;
  });
  return replaced + json.slice(from);
}

/** Visits the brackets, strings, numbers and words of JSON text, which may be incomplete. */
export function eachToken(json: string, visit: (token: string, at: number) => void): void {
  const tokens = /["[\]{}]|[-+.\w]+/g;
  for (let found = tokens.exec(json); found; found = tokens.exec(json)) {
    if (found[0] === '"') tokens.lastIndex = stringEnd(json, found.index);
    visit(json.slice(found.index, tokens.lastIndex), found.index);
  }
}

/** A regular expression for a whole string would overflow its stack on a long one. */
export function stringEnd(json: string, start: number): number {
  for (let at = json.indexOf('"', start + 1); at >= 0; at = json.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (json[at - backslashes - 1] === "\\") backslashes++;
    if (backslashes % 2 === 0) return at + 1;
  }
  return json.length;
}

function isNumber(token: string): boolean {
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]?\d+)?$/i.test(token);
}
