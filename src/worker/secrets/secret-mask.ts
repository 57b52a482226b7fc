// Replaces known secrets in strings, and in output that arrives in chunks (Y7).

/** `unmasked` is set if masking has changed a command's stdout. */
export type Print = (stream: "stdout" | "stderr", bytes: Uint8Array, unmasked?: Uint8Array) => void;

/** A secret, and the name of the variable that it comes from. */
export type Secret = readonly [name: string, value: string];

const stars = "***";
/** A shorter line of a secret, such as a closing brace, also occurs in ordinary text. */
const lineCharsMin = 8;

export class SecretMask {
  readonly #lines: readonly Secret[];
  readonly #inJson: readonly Secret[];
  /** The longest comes first, because one secret may contain another. */
  readonly #forms: readonly string[];
  /** The same in Latin-1, so that one character is one byte. */
  readonly #byteForms: readonly string[];

  constructor(secrets: readonly Secret[]) {
    const lines = secrets.flatMap(([name, value]) =>
      linesOf(value).map((line): Secret => [name, line]),
    );
    const forms = new Set(lines.flatMap(([, line]) => formsOf(line)));
    this.#lines = lines;
    this.#inJson = lines.map(([name, line]) => [name, jsonEscaped(line)]);
    this.#forms = [...forms].sort((a, b) => b.length - a.length);
    this.#byteForms = this.#forms.map((form) => Buffer.from(form).toString("latin1"));
  }

  /** Call this before truncating the text, because half of a secret is not recognized. */
  hide(text: string): string {
    return replaced(text, this.#forms);
  }

  /** Returns the name of a variable whose secret the JSON contains. */
  nameIn(json: string): string | undefined {
    return this.#inJson.find(([, form]) => json.includes(form))?.[0];
  }

  /** Returns the names of the variables whose secrets `hide` would replace. */
  namesIn(text: string): string[] {
    const found = this.#lines.filter(([, line]) =>
      formsOf(line).some((form) => text.includes(form)),
    );
    return found.map(([name]) => name);
  }

  /** Returns the bytes that may be shown now, and holds back a suffix that may be the beginning of a secret. */
  split(bytes: Uint8Array, isLast: boolean): { shown: Uint8Array; held?: Uint8Array } {
    const forms = this.#byteForms;
    if (forms.length === 0) return { shown: bytes };
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
    const end = isLast ? text.length : unfinishedAt(text, forms);
    const shown = replaced(text.slice(0, end), forms);
    if (shown === text) return { shown: bytes };
    const held = end < text.length && { held: Buffer.from(text.slice(end), "latin1") };
    return { shown: Buffer.from(shown, "latin1"), ...held };
  }
}

/** Masks the stdout and stderr of one source. A complete line is never held back. */
export class MaskedOutput {
  readonly #mask: () => SecretMask;
  readonly #print: Print;
  readonly #held: Partial<Record<"stdout" | "stderr", Uint8Array | undefined>> = {};

  constructor(mask: () => SecretMask, print: Print) {
    this.#mask = mask;
    this.#print = print;
  }

  push(stream: "stdout" | "stderr", chunk: Uint8Array, isLast = false): void {
    const before = this.#held[stream];
    const bytes = before ? Buffer.concat([before, chunk]) : chunk;
    const { shown, held } = this.#mask().split(bytes, isLast);
    this.#held[stream] = held;
    if (shown.length > 0 || !held) this.#print(stream, shown);
  }

  /** Prints what was held back. */
  flush(): void {
    if (this.#held.stdout) this.push("stdout", new Uint8Array(), true);
    if (this.#held.stderr) this.push("stderr", new Uint8Array(), true);
  }
}

/** Formatters indent or quote each line of a private key, and a variable may spell its line breaks as `\n`. */
function linesOf(value: string): string[] {
  const parts = value.split(/\n|\\n/).map((part) => part.trim());
  const lines = parts.filter((line) => line.length >= lineCharsMin && !line.startsWith("-----"));
  return value.includes("\n") ? lines : [...new Set([value, ...lines])];
}

function formsOf(secret: string): string[] {
  // The encoders throw on a lone surrogate.
  const text = Buffer.from(secret).toString();
  const inForm = new URLSearchParams({ "": text }).toString().slice(1);
  // `util.inspect` escapes no double quote, and a single one only if the string has all three kinds.
  const inspected = jsonEscaped(secret).replaceAll('\\"', '"');
  const escaped = [jsonEscaped(secret), inspected, inspected.replaceAll("'", "\\'")];
  return [secret, ...escaped, encodeURIComponent(text), encodeURI(text), inForm];
}

function jsonEscaped(text: string): string {
  return JSON.stringify(text).slice(1, -1);
}

function replaced(text: string, forms: readonly string[]): string {
  let result = text;
  for (const form of forms) if (result.includes(form)) result = result.replaceAll(form, stars);
  return result;
}

/** The position from which the rest of the text is the beginning of a secret, or else the text's length. */
function unfinishedAt(text: string, forms: readonly string[]): number {
  const lineStart = text.lastIndexOf("\n") + 1;
  const isInsideSecret = (at: number) =>
    forms.some((form) =>
      text.slice(Math.max(0, at - form.length + 1), at + form.length - 1).includes(form),
    );
  let first = text.length;
  for (const form of forms) {
    let at = text.indexOf(form.charAt(0), Math.max(lineStart, text.length - form.length + 1));
    for (; at >= 0 && at < first; at = text.indexOf(form.charAt(0), at + 1))
      if (form.startsWith(text.slice(at)) && !isInsideSecret(at)) first = at;
  }
  return first;
}
