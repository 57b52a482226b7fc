// Classes in a bundle keep the names that their sources give them. Where two files of a bundle have a class of the
// same name, esbuild calls one of them `ValidationError2`, and a class that mentions itself `_ValidationError`. Errors
// take their name from their class, so that `finalErrors` would not know them any more.
//
// esbuild's own `keepNames` would do this for functions too. Each of those then calls a helper at the top of the bundle:
// that makes closures slow, and breaks functions whose text is sent elsewhere, as Playwright's `page.evaluate` does.

/** A class as esbuild prints it: its heading alone on a line, with the variable or the name of its own, or both. */
const heading =
  /^(?:.{0,400}?[^\w$.])?(?:([\w$]+) = )?class(?: ([\w$]+))?(?: extends .{1,400})? \{$/gm;
const mapComment = /\n\/\/# sourceMappingURL=data:application\/json;base64,([\w+/=]+)\s*$/;

/** Adds a static block to each class that would be called otherwise than in its source. No line moves. */
export function withClassNames(code: string): string {
  const [comment = "", encoded = ""] = mapComment.exec(code) ?? [];
  const lines = code.slice(0, code.length - comment.length);
  let names: ReadonlyMap<string, string> | undefined;
  let line = 0;
  let counted = 0;
  const named = lines.replace(heading, (text, variable?: string, own?: string, at = 0) => {
    const given = own ?? variable;
    if (given === undefined || !/^_|\d$/.test(given)) return text;
    for (; counted < at; counted++) if (lines.charCodeAt(counted) === 10) line++;
    names ??= renamed(encoded);
    const wanted = nameIn(names, { text, line, variable, own });
    if (wanted === given) return text;
    const name = JSON.stringify(wanted);
    // Not where the class has a static member of that name.
    const isGiven = `this.name === ${JSON.stringify(given)}`;
    const define = `Object.defineProperty(this, "name", { value: ${name}, configurable: true })`;
    return `${text} static { if (${isGiven}) ${define}; }`;
  });
  return named + comment;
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
    // The second name is esbuild's own, for what the class says of itself.
    if (own === "" || own.replace(/\d+$/, "") === `_${name}`) return name;
  }
  return original(own, text.lastIndexOf(`class ${own}`) + "class ".length);
}

/** "line:column" in the bundle → what is called otherwise there than in its source: read from the source map. */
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

/** Numbers of a source map's segment: base 64, five bits a digit, the sign in the lowest bit. */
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
