// Forbids import cycles. Type imports count, because files that use each other's types can only be read
// together.

import { importsOf, resolveFrom } from "./imports.ts";
import { isCode, type Finding, type Rule, type Source } from "./source.ts";

/** Maps each file to the files that it imports, with the line of each import. */
type Imports = ReadonlyMap<string, ReadonlyMap<string, number>>;

/** Files whose types may be imported by the parts that they create. */
const wholes = new Set([
  // The simulator's parts find each other through the world. A separate interface would only list them all
  // again.
  "test/simulator/world.ts",
]);

export const checkCircles: Rule = (sources) => {
  const code = sources.filter(({ path }) => isCode(path));
  const imports: Imports = new Map(code.map((source) => [source.path, importedBy(source)]));
  return shortestCircles(imports).map((circle) => findingOf(circle, imports));
};

type Graph = ReadonlyMap<string, ReadonlyMap<string, unknown>>;

/** Among circles that share a node, returns only the shortest: breaking it often breaks the others. */
export function shortestCircles(graph: Graph): readonly (readonly string[])[] {
  const reported = new Set<string>();
  return [...graph.keys()]
    .map((node) => circleThrough(node, graph))
    .toSorted((a, b) => a.length - b.length)
    .filter((circle) => {
      if (circle.length === 0 || circle.some((node) => reported.has(node))) return false;
      for (const node of circle) reported.add(node);
      return true;
    });
}

function importedBy(source: Source): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const { specifier, line, typeOnly } of importsOf(source)) {
    const path = resolveFrom(source.path, specifier);
    if (!typeOnly || !wholes.has(path)) found.set(path, line);
  }
  return found;
}

/** Returns the shortest cycle through `start`, with `start` listed once, or an empty array. */
function circleThrough(start: string, imports: Graph): readonly string[] {
  const seen = new Set<string>();
  const ways = [{ at: start, way: [start] }];
  // This is a breadth-first search: `ways` grows during the loop.
  for (const { at, way } of ways) {
    for (const next of imports.get(at)?.keys() ?? []) {
      if (next === start) return way;
      if (seen.has(next)) continue;
      seen.add(next);
      ways.push({ at: next, way: [...way, next] });
    }
  }
  return [];
}

function findingOf(circle: readonly string[], imports: Imports): Finding {
  const [path = "", next = path] = circle;
  const line = imports.get(path)?.get(next) ?? 1;
  const what = `these import each other: ${[...circle, path].join(" → ")}.`;
  const remedy =
    "move what both need to the lower of them or into a file of its own, or pass in what is needed.";
  return { path, line, rule: "circles", what, remedy };
}
