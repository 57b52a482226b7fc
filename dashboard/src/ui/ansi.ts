// Splits a line of output into styled runs of text. Only ANSI colors and bold are kept. Other control
// sequences are dropped, and no text is ever treated as markup.

export interface Run {
  readonly text: string;
  readonly style: string;
}

/** Limits the number of elements that one line creates. */
const runsMax = 100;

const escape =
  // oxlint-disable-next-line no-control-regex
  /\u001b\[([\d;:]*)m|\u001b\[[\d;?]*[ -/]*[@-~]|\u001b\][^\u0007\u001b]*(?:\u0007|\u001b\\)?|\u001b[@-Z\\-_]|[\u0000-\u0008\u000b-\u001f\u007f]/g;

/** `style` is the style that the previous line left active. */
export function runsOf(
  line: string,
  style = "",
): { readonly runs: readonly Run[]; readonly style: string } {
  const runs: { text: string; readonly style: string }[] = [];
  const add = (text: string) => {
    const last = runs.at(-1);
    if (last && (last.style === now || runs.length === runsMax)) last.text += text;
    else runs.push({ text, style: now });
  };
  let at = 0;
  let now = style;
  for (const match of line.matchAll(escape)) {
    if (match.index > at) add(line.slice(at, match.index));
    at = match.index + match[0].length;
    if (match[1] !== undefined) now = styled(now, match[1]);
  }
  if (at < line.length) add(line.slice(at));
  return { runs, style: now };
}

/** A cache of style changes. Some logs repeat the same few codes for every word. */
const known = new Map<string, string>();
const knownMax = 1_000;

function styled(before: string, codes: string): string {
  const key = `${before};${codes}`;
  const after = known.get(key) ?? styleAfter(before, codes);
  if (known.size < knownMax) known.set(key, after);
  return after;
}

function styleAfter(before: string, codes: string): string {
  const words = new Set(before.split(" ").filter((word) => word !== ""));
  for (const code of codes.split(/[;:]/).map(Number)) {
    const isColour = (code >= 30 && code <= 37) || (code >= 90 && code <= 97);
    if (code === 0) words.clear();
    if (code === 1) words.add("bold");
    if (code === 22) words.delete("bold");
    if (!isColour && code !== 39) continue;
    for (const word of words) if (word.startsWith("c")) words.delete(word);
    if (isColour) words.add(`c${(code % 10).toString()}`);
  }
  return [...words].join(" ");
}
