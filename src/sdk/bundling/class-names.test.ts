import { runInNewContext } from "node:vm";
import { transformSync } from "esbuild";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { withClassNames, withoutClassNames } from "./class-names.ts";

const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

function encoded(number: number): string {
  let text = "";
  for (let rest = Math.abs(number) * 2 + (number < 0 ? 1 : 0); text === "" || rest > 0; rest >>>= 5)
    text += digits[(rest & 31) | (rest > 31 ? 32 : 0)];
  return text;
}

function withMap(code: string, names: readonly string[], mappings: string): string {
  const map = Buffer.from(JSON.stringify({ names, mappings })).toString("base64");
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${map}\n`;
}

const namesOf = (code: string): unknown => runInNewContext(`const all = [];\n${code}\n;all;`);

test("a class gets the name of its segment, whatever the numbers in the segments around it", async () => {
  const far = fc.integer({ min: -(2 ** 29), max: 2 ** 29 });
  const other = fc.oneof(fc.constant([]), fc.tuple(far, far, far));
  const line = fc.record({
    indent: fc.nat(300),
    name: fc.nat(1_999),
    other,
    source: fc.tuple(far, far, far),
  });
  const names = Array.from({ length: 2_000 }, (_, n) => `Name${n}`);
  const property = fc.property(fc.array(line, { minLength: 1 }), (lines) => {
    const code = lines.map(
      ({ indent }, i) => `${" ".repeat(indent)}class C${i} {\n}; all.push(C${i}.name);`,
    );
    const mappings = lines.map(({ indent, name, other: before, source }, i) => {
      const segments = [
        [indent, ...before],
        ["class ".length, ...source, name - (lines[i - 1]?.name ?? 0)],
      ];
      return segments.map((numbers) => numbers.map(encoded).join("")).join(",");
    });
    const bundle = withMap(code.join("\n"), names, mappings.join(";;"));
    expect(namesOf(withClassNames(bundle))).toEqual(lines.map(({ name }) => names[name]));
  });
  await fc.assert(property);
});

test("classes have the names that they have in their source, however esbuild renames them", async () => {
  const name = fc.constantFrom("A", "A2", "_A", "$b", "Über", "Größe", "Http404");
  const base = fc.constantFrom(
    "",
    " extends Error",
    " extends (class {})",
    " extends [Error][0]",
    ' extends Object.assign(Error, {\na: ")",\nb: 2 })',
    ' extends ({ "(": Error })["("]',
  );
  const body = fc.constantFrom("", "static make() { return new NAME(); }", "x = 1;");
  const form = fc.constantFrom(
    "class NAME BASE { BODY }",
    "const NAME = class BASE { BODY };",
    "const NAME = class NAME BASE { BODY };",
    "let NAME; NAME = class BASE { BODY };",
  );
  const one = fc.record({ name, base, body, form });
  const property = fc.property(fc.array(one, { minLength: 1, maxLength: 4 }), (classes) => {
    // Each class hides the one before it, so esbuild renames those that have one name.
    const source = classes.reduceRight(
      (inner, { name: own, base: from, body: text, form: shape }) => {
        const made = shape
          .replace("BASE", from)
          .replace("BODY", text)
          .replaceAll("NAME", () => own);
        return `${made}\nall.push(${own}.name);\n(() => { ${inner} })();`;
      },
      "",
    );
    const { code } = transformSync(source, { format: "esm", sourcemap: "inline", charset: "utf8" });
    const named = withClassNames(code);
    expect(namesOf(named)).toEqual(namesOf(source));
    expect(withoutClassNames(named)).toBe(code);
  });
  await fc.assert(property, { numRuns: 150 });
});
