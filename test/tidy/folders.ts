// Imports between sibling folders run in one direction.

import { importsOf, resolveFrom } from "./imports.ts";
import { isCode, servesTests, type Rule, type Source } from "./source.ts";

const isProduct = ({ path }: Source): boolean => isCode(path) && !servesTests(path);

/** The core has one state, so each subject's types lie below it and its rules above. Its files have no circle. */
const isInCore = ({ path }: Source): boolean => path.startsWith("src/core/");

/** These folders only group a master's parts by subject. The parts in them count as siblings of all others. */
const subjects = /^src\/master\/(?:controllers|data|deciding|health|masters|storage|wiring)\//;
const partOf = (path: string): string =>
  path.replace(subjects, (folder) => `${folder.slice(0, -1)}:`);

/** This type names every part of a master, and a part takes a `Pick` of it to say which others it reads. */
const masterType = "src/master/wiring/parts.ts";

export const checkFolderCircles: Rule = (sources) => {
  const imports = new Map<string, Map<string, string>>();
  for (const source of sources.filter((one) => isProduct(one) && !isInCore(one))) {
    for (const { specifier } of importsOf(source)) {
      if (!specifier.startsWith(".")) continue;
      const imported = resolveFrom(source.path, specifier);
      if (imported === masterType) continue;
      const [from, to] = siblingsOf(source.path, imported);
      imports.set(from, (imports.get(from) ?? new Map<string, string>()).set(to, source.path));
    }
  }
  return shortestCircles(imports).map((circle) => {
    const [path = ""] = circle;
    const files = circle.map((from, at) => imports.get(from)?.get(circle[at + 1] ?? path));
    const what = `${[...circle, path].join(" → ")}, by imports in ${files.join(", ")}.`;
    const remedy = "move what both sides need into the lower one.";
    return { path, line: 1, rule: "folder circles", what, remedy };
  });
};

/** Cuts two paths after the first name in which they differ. Each result is a file or a folder. */
function siblingsOf(one: string, other: string): readonly [string, string] {
  const [a, b] = [partOf(one).split("/"), partOf(other).split("/")];
  const depth = a.findIndex((name, at) => name !== b[at]) + 1;
  const cut = (names: string[]) => names.slice(0, depth).join("/").replace(":", "/");
  return [cut(a), cut(b)];
}

type Graph = ReadonlyMap<string, ReadonlyMap<string, unknown>>;

/** Among circles that share a node, returns only the shortest: breaking it often breaks the others. */
function shortestCircles(graph: Graph): readonly (readonly string[])[] {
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
