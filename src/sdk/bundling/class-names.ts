// Restores the original names of classes in a bundle. esbuild renames a class to `ValidationError2` if two
// files use the name, and to `_ValidationError` if the class refers to itself. Errors take their name from
// their class, so `finalErrors` would no longer match them.
//
// esbuild's `keepNames` option is not used because it also wraps every function in a call to a helper. That
// slows down closures and breaks functions whose source is sent elsewhere, as with Playwright's
// `page.evaluate`.

/** Matches the first line of a class as esbuild prints it, and captures its variable, its own name, or both. */
const heading =
  /^(?:.{0,400}?[^\p{IDC}$.\n])?(?:([\p{IDC}$]+) = )?class(?: ([\p{IDC}$]+))?(?: \{|( extends .{1,400}))$/u;
const strings = /(["'`])(?:\\.|(?!\1)[^\\])*\1/g;
const mapComment = /\n\/\/# sourceMappingURL=data:application\/json;base64,([\w+/=]+)\s*$/;

/** Adds a static block to each renamed class. Line numbers do not change. */
export function withClassNames(code: string): string {
  const [comment = "", encoded = ""] = mapComment.exec(code) ?? [];
  const lines = code.slice(0, code.length - comment.length).split("\n");
  const blocks = new Map<number, string>();
  let names: ReadonlyMap<string, string> | undefined;
  for (const [line, text] of lines.entries()) {
    const [, variable, own, base] = (text.includes("class") && heading.exec(text)) || [];
    const given = own ?? variable;
    if (given === undefined || !/^_|\d$/.test(given)) continue;
    names ??= renamed(encoded);
    const wanted = nameIn(names, { text, line, variable, own });
    const body = base === undefined ? line : bodyLine(lines, line, base);
    if (wanted === given || body === undefined) continue;
    // Leave a class alone if it defines its own static `name`.
    const isGiven = `this.name === ${JSON.stringify(given)}`;
    const define = `Object.defineProperty(this, "name", { value: ${JSON.stringify(wanted)}, configurable: true })`;
    blocks.set(body, ` static { if (${isGiven}) ${define}; }`);
  }
  return lines.map((text, line) => text + (blocks.get(line) ?? "")).join("\n") + comment;
}

/**
 * Finds the line that opens a class's body. What the class extends may take several lines, as in
 * `extends Model("user", {`. esbuild indents the lines inside of that further.
 */
function bodyLine(lines: readonly string[], first: number, base: string): number | undefined {
  const indent = lines[first]?.search(/\S/);
  let depth = 0;
  for (let line = first; line < lines.length; line++) {
    if (lines[line]?.search(/\S/) !== indent) continue;
    const text = (line === first ? base : (lines[line] ?? "")).replace(strings, "");
    if (!/[{[(]$/.test(text)) return undefined;
    depth += text.split(/[{[(]/).length - text.split(/[}\])]/).length;
    if (depth === 1 && text.endsWith(" {") && !/\bclass\b|\bfunction\b/.test(text)) return line;
  }
  return undefined;
}

export function withoutClassNames(code: string): string {
  return code.replace(
    / static \{ if \(this\.name === "[^"]+"\) Object\.defineProperty\(this, "name", .*\); \}$/gm,
    "",
  );
}

interface Heading {
  readonly text: string;
  readonly line: number;
  readonly variable: string | undefined;
  readonly own: string | undefined;
}

function nameIn(names: ReadonlyMap<string, string>, heading: Heading): string {
  const { text, line, variable, own = "" } = heading;
  const original = (name: string, column: number) => names.get(`${line}:${column}`) ?? name;
  if (variable !== undefined) {
    const name = original(variable, text.lastIndexOf(`${variable} = class`));
    // esbuild generates the inner name for the class's references to itself.
    if (own === "" || own.replace(/\d+$/, "") === `_${name}`) return name;
  }
  return original(own, text.lastIndexOf(`class ${own}`) + "class ".length);
}

/** Reads the source map: "line:column" in the bundle → the original name of the renamed identifier there. */
function renamed(encoded: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  if (encoded === "") return found;
  const map = JSON.parse(Buffer.from(encoded, "base64").toString()) as {
    readonly names: readonly string[];
    readonly mappings: string;
  };
  let name = 0;
  for (const [line, segments] of map.mappings.split(";").entries()) {
    let column = 0;
    for (const segment of segments === "" ? [] : segments.split(",")) {
      const fields = numbersOf(segment);
      column += fields[0] ?? 0;
      if (fields.length < 5) continue;
      name += fields[4] ?? 0;
      found.set(`${line}:${column}`, map.names[name] ?? "");
    }
  }
  return found;
}

const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Decodes a source map segment (base64 VLQ: five bits per digit, with the sign in the lowest bit). */
function numbersOf(segment: string): number[] {
  const numbers: number[] = [];
  let value = 0;
  let shift = 0;
  for (const character of segment) {
    const digit = digits.indexOf(character);
    value += (digit & 31) << shift;
    shift += 5;
    if (digit & 32) continue;
    numbers.push(value & 1 ? -(value >> 1) : value >> 1);
    [value, shift] = [0, 0];
  }
  return numbers;
}
