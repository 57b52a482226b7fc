// Chooses one number for the renamed files of a result, so that doc-2.meta belongs to doc-2.txt even if an earlier
// result has no doc.meta.
//
// A result is a maximal part of a value in which no file name occurs twice. Its number is added to the names that
// conflict, and to their companions. Other names are unchanged, because a command may select them with a pattern.

import { toPlain } from "../values/decode.ts";
import { isLayoutEntry } from "../values/layout.ts";

/** The first number to try for a file or link of the result that has this file, in the order of `toPlain`. */
export type ResultNumbers = (file: number, name: string) => number;

interface Member {
  readonly name: string;
  /** A link has none. */
  readonly file?: number;
}

/** Results that are connected by their names draw from one sequence. */
interface Sequence {
  last: number;
  mergedInto?: Sequence;
}

const fileKey = "\0file";
/** Deeper files are numbered individually. */
const depthMax = 32;

/** `isFree` says whether a name is available with a number. The number 1 stands for the name itself. */
export function resultNumbers(
  json: string,
  isFree: (name: string, number: number) => boolean,
): ResultNumbers {
  // Most values have at most one file, and should not be parsed again.
  if (json.indexOf('"File"') === json.lastIndexOf('"File"')) return () => 1;
  const files: Member[] = [];
  const plain = toPlain(json, ({ name }) => ({
    [fileKey]: files.push({ name, file: files.length }) - 1,
  }));
  if (files.length < 2) return () => 1;
  const results = resultsIn(JSON.parse(plain), files, 0);
  const [seen, conflicts] = [new Set<string>(), new Set<string>()];
  for (const { name } of results.flat())
    (seen.has(name) || !isFree(name, 1) ? conflicts : seen).add(name);
  const sequences = new Map<string, Sequence>();
  const byFile = new Map<number | undefined, (name: string) => number>();
  for (const members of results) {
    const all = members.map(({ name }) => name);
    const names = withCompanions(all, (name) => conflicts.has(name));
    const sequence = joined(sequences, names);
    let number: number | undefined;
    const next = () => {
      const shared = rootOf(sequence);
      do shared.last++;
      while (![...names].every((name) => isFree(name, shared.last)));
      return shared.last;
    };
    const numberOf = (name: string) => (names.has(name) ? (number ??= next()) : 1);
    for (const { file } of members) byFile.set(file, numberOf);
  }
  return (file, name) => byFile.get(file)?.(name) ?? 1;
}

function resultsIn(value: unknown, files: readonly Member[], depth: number): Member[][] {
  if (typeof value !== "object" || value === null || depth > depthMax) return [];
  const file = fileKey in value ? files[Number(value[fileKey])] : undefined;
  if (file) return [[file]];
  if (isLayoutEntry(value) && value.kind === "link") return [[{ name: value.name }]];
  const parts = Object.values(value).flatMap((part) => resultsIn(part, files, depth + 1));
  const members = parts.flat();
  const isUnique = new Set(members.map(({ name }) => name)).size === members.length;
  return isUnique && parts.length > 1 ? [members] : parts;
}

/** The names in conflict, and those that differ from one only by an extension: a.bai and a.bam.bai go with a.bam. */
export function withCompanions(
  names: readonly string[],
  isInConflict: (name: string) => boolean,
): Set<string> {
  const extension = /(?<=[^/])\.[a-z]\w*(?:\.(?:gz|bz2|xz|zst))?$/i;
  const formsOf = (name: string) => [name, name.replace(extension, "")];
  const forms = new Set(names.filter(isInConflict).flatMap(formsOf));
  return new Set(names.filter((name) => formsOf(name).some((form) => forms.has(form))));
}

function joined(sequences: Map<string, Sequence>, names: ReadonlySet<string>): Sequence {
  const known = [...names].flatMap((name) => sequences.get(name) ?? []).map(rootOf);
  const [first = { last: 0 }] = known;
  for (const other of known) if (other !== first) other.mergedInto = first;
  for (const name of names) sequences.set(name, first);
  return first;
}

function rootOf(sequence: Sequence): Sequence {
  let root = sequence;
  while (root.mergedInto) root = root.mergedInto;
  return root;
}
