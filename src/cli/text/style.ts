// Chooses colors and symbols, separately for stdout and stderr.

import { visibleText } from "../../text/visible-text.ts";
import type { Io, Sink } from "../process/io.ts";

export interface StyleFlags {
  readonly noColor: boolean;
  readonly ascii: boolean;
}

type Paint = (text: string) => string;

export interface Style {
  /** The terminal's width, or Infinity without a terminal. */
  readonly width: number;
  readonly colours: boolean;
  readonly red: Paint;
  readonly green: Paint;
  readonly yellow: Paint;
  readonly cyan: Paint;
  readonly bold: Paint;
  readonly dim: Paint;
  readonly symbols: Symbols;
}

export interface Symbols {
  /** `ok`, `fail` and `warn` are already colored. */
  readonly ok: string;
  readonly fail: string;
  readonly warn: string;
  readonly dot: string;
  readonly ellipsis: string;
  readonly arrow: string;
  readonly barFull: string;
  readonly barEmpty: string;
  /** Sparkline characters, from low to high. */
  readonly ramp: string;
}

const unicode: Symbols = {
  ok: "✔",
  fail: "✖",
  warn: "!",
  dot: "·",
  ellipsis: "…",
  arrow: "→",
  barFull: "█",
  barEmpty: "░",
  ramp: "▁▂▃▄▅▆▇█",
};

const ascii: Symbols = {
  ok: "ok",
  fail: "x",
  warn: "!",
  dot: "-",
  ellipsis: "...",
  arrow: "->",
  barFull: "#",
  barEmpty: ".",
  ramp: "_.-:=+*#",
};

export function styleFor(sink: Sink, env: Io["env"], flags: StyleFlags): Style {
  const colours = hasColours(sink, env, flags);
  const paint = (open: number, close: number): Paint =>
    colours ? (text) => `\u001b[${open}m${text}\u001b[${close}m` : (text) => text;
  const [red, green, yellow] = [paint(31, 39), paint(32, 39), paint(33, 39)];
  const plain = flags.ascii || !readsUnicode(env) ? ascii : unicode;
  const { ok, fail, warn } = plain;
  return {
    get width() {
      return sink.columns ?? Infinity;
    },
    colours,
    red,
    green,
    yellow,
    cyan: paint(36, 39),
    bold: paint(1, 22),
    dim: paint(2, 22),
    symbols: { ...plain, ok: green(ok), fail: red(fail), warn: yellow(warn) },
  };
}

/** Precedence: --no-color, FORCE_COLOR, NO_COLOR or SKEIN_NO_COLOR, and then whether the stream is a terminal. */
function hasColours(sink: Sink, env: Io["env"], flags: StyleFlags): boolean {
  if (flags.noColor) return false;
  const forced = env["FORCE_COLOR"];
  if (forced !== undefined && forced !== "") return forced !== "0" && forced !== "false";
  if (env["NO_COLOR"] || env["SKEIN_NO_COLOR"]) return false;
  return env["TERM"] !== "dumb" && sink.isTTY;
}

/** A non-UTF-8 locale cannot show the symbols. With no locale set, the terminal usually can. */
function readsUnicode(env: Io["env"]): boolean {
  if (env["TERM"] === "dumb" || env["TERM"] === "linux") return false;
  const locale = env["LC_ALL"] || env["LC_CTYPE"] || env["LANG"];
  return !locale || /utf-?8/i.test(locale);
}

const escapes = new RegExp(`${String.fromCharCode(27)}\\[[0-9;]*m`, "g");

export function plainText(text: string): string {
  return text.replace(escapes, "");
}

/** East Asian scripts and emoji take two columns. */
const wide =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\uff01-\uff60\u{20000}-\u{3fffd}\p{Emoji_Presentation}]/gu;

/** Approximates a text's width in a terminal, ignoring color sequences. */
export function widthOf(text: string): number {
  return Array.from(plainText(text).replace(wide, "ww")).length;
}

// oxlint-disable-next-line no-control-regex
const ownColours = /(\u001b\[(?:1|2|22|3[12369])m)/;

/** Escapes every control character, except the colors of `style` and the characters in `kept`. */
export function ownText(text: string, style: Style, kept = ""): string {
  const parts = style.colours ? text.split(ownColours) : [text];
  return parts.map((part, i) => (i % 2 === 1 ? part : visibleText(part, kept))).join("");
}
