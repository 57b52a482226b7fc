// Removes all terminal control sequences except colors from task output. A log must not be able to overwrite
// the screen, set the title, or make the terminal respond as if the user had typed.

const esc = 0x1b;
const bell = 0x07;
const newline = 0x0a;
/** Letters after ESC, and 8-bit control codes, that begin a string: OSC, DCS, SOS, PM, APC. */
const stringStarts = new Set([0x5d, 0x50, 0x58, 0x5e, 0x5f]);
const kept = new Set([0x09, newline, 0x0d]);
const paramsMax = 64;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Filters a string. Names, labels and errors are untrusted too. */
export function terminalText(text: string): string {
  return decoder.decode(new TerminalText().push(encoder.encode(text)));
}

type State = "text" | "escape" | "between" | "sequence" | "string" | "string escape" | "lead";

/** A streaming filter. A sequence may be split across pushes. */
export class TerminalText {
  #state: State = "text";
  #params: number[] = [];

  push(bytes: Uint8Array): Uint8Array {
    const out: number[] = [];
    for (const byte of bytes) this.#take(byte, out);
    return Uint8Array.from(out);
  }

  #take(byte: number, out: number[]): void {
    // A newline ends any sequence, so that an unterminated one cannot swallow the remaining output.
    if (byte === newline && this.#state !== "lead") this.#state = "text";
    switch (this.#state) {
      case "text":
        return this.#text(byte, out);
      case "lead":
        return this.#afterLead(byte, out);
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
    else if ((byte >= 0x20 && byte !== 0x7f) || kept.has(byte)) out.push(byte);
  }

  /** An 8-bit control code is two bytes in UTF-8: 0xc2, then 0x80 to 0x9f. */
  #afterLead(byte: number, out: number[]): void {
    this.#state = "text";
    if (byte >= 0x80 && byte <= 0x9f) return this.#begin(byte - 0x40);
    out.push(0xc2);
    this.#take(byte, out);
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
    if (isColour) out.push(esc, 0x5b, ...this.#params, byte);
  }
}
