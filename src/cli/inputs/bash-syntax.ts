// Classifies each character of a line of bash. A mistake here could misquote a variable, but never run a value.

/** "literal" is the body of a here-document whose delimiter is quoted. */
export type Syntax =
  | "command"
  | "single"
  | "double"
  | "ansi"
  | "arithmetic"
  | "parameter"
  | "document"
  | "literal"
  | "comment"
  | "escaped";

/** Where bash expands variables. */
export const expanding: readonly Syntax[] = [
  "command",
  "double",
  "parameter",
  "document",
  "arithmetic",
];

export interface ScannedLine {
  readonly syntax: readonly Syntax[];
  /** Whether a quote, a substitution or a here-document is still open at the end. */
  readonly isOpen: boolean;
  /** The line, with a NUL for each character of another syntax. */
  readonly only: (...kept: Syntax[]) => string;
}

interface Frame {
  readonly syntax: Syntax;
  readonly end?: RegExp;
}

const expansions = /^(?:\$\$|\$\(\(|\$[({[]|`)/;
const words = new RegExp(`${expansions.source}|^(?:\\$?'|")`);
const openers: Partial<Record<Syntax, RegExp>> = {
  command: new RegExp(`${words.source}|^(?:<<<|\\()`),
  parameter: words,
  arithmetic: new RegExp(`${expansions.source}|^\\(`),
  double: expansions,
  document: expansions,
};
const frames: Readonly<Record<string, Frame>> = {
  "'": { syntax: "single", end: /^'/ },
  "$'": { syntax: "ansi", end: /^'/ },
  '"': { syntax: "double", end: /^"/ },
  "`": { syntax: "command", end: /^`/ },
  "$(": { syntax: "command", end: /^\)/ },
  "$((": { syntax: "arithmetic", end: /^\)\)?/ },
  "((": { syntax: "arithmetic", end: /^\)\)/ },
  "$[": { syntax: "arithmetic", end: /^\]/ },
  "${": { syntax: "parameter", end: /^\}/ },
  "#": { syntax: "comment", end: /^(?=\n)/ },
  // Its patterns end with an unmatched parenthesis.
  case: { syntax: "command", end: /^esac\b/ },
};
const keywords = /^(?:#|case(?=\s.*\sin\s.*\besac\b))/s;
const hereDocument = /^<<(-?)[ \t]*((?:'[^']*'|"[^"]*"|[^\s;&|<>()])+)/;

export function scanLine(line: string, known: readonly string[]): ScannedLine {
  const syntax: Syntax[] = [];
  const open: Frame[] = [];
  const documents: Frame[] = [];
  while (syntax.length < line.length) {
    const rest = line.slice(syntax.length);
    const inner: Frame = open.at(-1) ?? { syntax: "command" };
    const take = (length: number, kind = inner.syntax) => {
      syntax.push(...Array.from({ length }, () => kind));
    };
    const isCommand = inner.syntax === "command";
    const mark = known.find((one) => rest.startsWith(`{${one}}`));
    const end = inner.end?.exec(rest);
    const document = isCommand && hereDocument.exec(rest);
    if (mark !== undefined) take(mark.length + 2);
    else if (end) {
      take(end[0].length);
      open.pop();
    } else if (rest[0] === "\\" && (inner.syntax in openers || inner.syntax === "ansi"))
      take(2, "escaped");
    else if (document) {
      documents.push(documentFrame(document));
      take(document[0].length, "literal");
    } else if (isCommand && rest[0] === "\n" && documents.length > 0)
      open.push(...documents.splice(0).toReversed());
    else {
      const beginsWord =
        isCommand && syntax.at(-1) !== "escaped" && /[\s;&|(]/.test(line[syntax.length - 1] ?? " ");
      const token = (beginsWord ? keywords.exec(rest)?.[0] : undefined) ?? openerOf(rest, inner);
      const frame = token === "(" ? { syntax: inner.syntax, end: /^\)/ } : frames[token];
      if (frame) open.push(frame);
      take(token.length || 1, token === "#" ? "comment" : inner.syntax);
    }
  }
  return {
    syntax,
    isOpen:
      syntax.length > line.length ||
      [...open, ...documents].some((one) => one.syntax !== "comment"),
    only: (...kept) =>
      syntax.map((kind, at) => (kept.includes(kind) ? line.charAt(at) : "\0")).join(""),
  };
}

/** Returns "" for an ordinary character. */
function openerOf(rest: string, { syntax }: Frame): string {
  if (syntax === "command" && beginsArithmetic(rest)) return "((";
  return openers[syntax]?.exec(rest)?.[0] ?? "";
}

/** Two parentheses open two subshells unless they also close together. */
function beginsArithmetic(rest: string): boolean {
  if (!rest.startsWith("((")) return false;
  let at = 2;
  for (let depth = 1; depth > 0 && at < rest.length; at++)
    depth += Number(rest[at] === "(") - Number(rest[at] === ")");
  return rest[at] === ")";
}

function documentFrame([, dash, word = ""]: RegExpExecArray): Frame {
  const name = word.replace(/['"\\]/g, "");
  const end = new RegExp(`^\\n${dash ? "\\t*" : ""}${RegExp.escape(name)}(?=\\n|$)`);
  return { syntax: name === word ? "document" : "literal", end };
}
