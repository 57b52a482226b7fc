// Removes all terminal control sequences except colors from task output. A log must not be able to overwrite
// the screen, set the title, hide or reverse text, or make the terminal respond as if the user had typed.

import { visibleText } from "../../text/visible-text.ts";

const esc = 0x1b;
const bell = 0x07;
const newline = 0x0a;
/** Letters after ESC, and 8-bit control codes, that begin a string: OSC, DCS, SOS, PM, APC. */
const stringStarts = new Set([0x5d, 0x50, 0x58, 0x5e, 0x5f]);
const kept = new Set([0x09, newline, 0x0d]);
const paramsMax = 64;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const reset = [...encoder.encode("\u001b[0m")];
/** Blinking, concealing and other fonts. */
const unwanted = /^0*(?:[568]|1\d|20)(?::|$)/;

type State =
  | "text"
  | "escape"
  | "between"
  | "sequence"
  | "string"
  | "string escape"
  | "lead"
  | "mark";

/** A streaming filter. A sequence may be split across pushes. */
export class TerminalText {
  #state: State = "text";
  #params: number[] = [];

  /** The first bytes of a character that may be a bidirectional override. */
  #mark: number[] = [];
  #isColoured = false;

  /** With `byLine`, a color ends with its line, because the next line may be another task's. */
  push(bytes: Uint8Array, byLine = false): Uint8Array {
    const out: number[] = [];
    for (const byte of bytes) {
      if (byLine && byte === newline) out.push(...this.endColours());
      this.#take(byte, out);
    }
    return Uint8Array.from(out);
  }

  /** Returns the bytes that reset any colors that the output has left active. */
  endColours(): Uint8Array {
    const bytes = Uint8Array.from(this.#isColoured ? reset : []);
    this.#isColoured = false;
    return bytes;
  }

  #take(byte: number, out: number[]): void {
    // A newline ends any sequence, so that an unterminated one cannot swallow the remaining output.
    if (byte === newline && this.#state !== "lead" && this.#state !== "mark") this.#state = "text";
    switch (this.#state) {
      case "text":
        return this.#text(byte, out);
      case "lead":
        return this.#afterLead(byte, out);
      case "mark":
        return this.#inMark(byte, out);
      case "escape":
        return this.#escape(byte, out);
      case "between":
        if (byte >= 0x30 || byte < 0x20) this.#state = "text";
        return;
      case "sequence":
        return this.#sequence(byte, out);
      case "string":
        if (byte === bell) this.#state = "text";
        else if (byte === esc) this.#state = "string escape";
        return;
      case "string escape":
        this.#state = byte === 0x5c ? "text" : "string";
        return;
    }
  }

  #text(byte: number, out: number[]): void {
    if (byte === esc) this.#state = "escape";
    else if (byte === 0xc2) this.#state = "lead";
    else if (byte === 0xe2) [this.#state, this.#mark] = ["mark", [byte]];
    else if ((byte >= 0x20 && byte !== 0x7f) || kept.has(byte)) out.push(byte);
  }

  /** An 8-bit control code is two bytes in UTF-8: 0xc2, then 0x80 to 0x9f. */
  #afterLead(byte: number, out: number[]): void {
    this.#state = "text";
    if (byte >= 0x80 && byte <= 0x9f) return this.#begin(byte - 0x40);
    out.push(0xc2);
    this.#take(byte, out);
  }

  /** The overrides, embeddings and isolates have three bytes in UTF-8, and the first is 0xe2. */
  #inMark(byte: number, out: number[]): void {
    const isPart = byte >= 0x80 && byte <= 0xbf;
    if (isPart && this.#mark.push(byte) < 3) return;
    this.#state = "text";
    const text = isPart ? visibleText(decoder.decode(Uint8Array.from(this.#mark))) : undefined;
    out.push(...(text === undefined ? this.#mark : encoder.encode(text)));
    if (!isPart) this.#take(byte, out);
  }

  #escape(byte: number, out: number[]): void {
    if (byte === esc) return;
    this.#state = "text";
    if (byte >= 0x20 && byte <= 0x2f) this.#state = "between";
    else if (byte < 0x20) this.#text(byte, out);
    else this.#begin(byte);
  }

  #begin(letter: number): void {
    this.#params = [];
    if (letter === 0x5b) this.#state = "sequence";
    else if (stringStarts.has(letter)) this.#state = "string";
  }

  #sequence(byte: number, out: number[]): void {
    if (byte >= 0x20 && byte <= 0x3f && this.#params.length < paramsMax) {
      this.#params.push(byte);
      return;
    }
    this.#state = "text";
    if (byte === esc) this.#state = "escape";
    // A color sequence ends with "m" and contains only digits, ";" and ":".
    const isColour = byte === 0x6d && this.#params.every((param) => param >= 0x30 && param <= 0x3b);
    const codes = isColour ? wantedCodes(String.fromCharCode(...this.#params)) : [];
    if (codes.length === 0) return;
    this.#isColoured = !/^0*$/.test(codes.at(-1) ?? "");
    out.push(...encoder.encode(`\u001b[${codes.join(";")}m`));
  }
}

/** Splits a color sequence into its codes. A code for 256 or more colors is followed by its own parameters. */
function wantedCodes(params: string): string[] {
  const codes = `${params};`.match(/(?:0*[345]8;0*(?:5;\d*|2;\d*;\d*;\d*)|[\d:]*);/g) ?? [];
  return codes.map((code) => code.slice(0, -1)).filter((code) => !unwanted.test(code));
}
