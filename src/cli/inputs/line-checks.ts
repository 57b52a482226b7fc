// Detects where a line would give another result than in bash with GNU parallel.

import { scanLine } from "./bash-syntax.ts";

/** A column, or a name of Snakemake such as {input.reads} or {output[0]}. */
const named = /^[\p{L}_](?:\.?[\p{L}\p{N}_-])*(?:\[\d+\]|[./]*)$/u;

/** The spellings of GNU parallel, including those of --plus. */
const ofParallel = /^(?:-?\d+[./]*|%|##|0[#%]|\d*=.*=|\d*\+?[./]+|\d*(?:[#%/]|:-?)[^,]+)$/s;

/** A quoted {2} may be a repetition in a regular expression, so only one that begins a word counts. */
const quotedPlaceholders = /(?<=^|[\s"'=/_:,-])\{(-?[1-9]\d*[./]*|%|##|\+?[./]+|\d*=.*?=)\}/g;

/**
 * Finds the placeholders that name nothing. Brace expansions, groups and ${x} are not placeholders. In double quotes
 * and here-documents, only the spellings of GNU parallel count, and in single quotes none.
 */
export function unknownPlaceholders(line: string, known: readonly string[]): string[] {
  const { syntax } = scanLine(line, known);
  const found = [...line.matchAll(/(?<![$^%])\{(\d*=.*?=|[^{}\s]+)\}/gs)].filter(
    ({ 0: all, 1: mark = "", index }) => {
      if (known.includes(mark) || !["command", "arithmetic"].includes(syntax[index] ?? ""))
        return false;
      // A repetition in [[ … =~ … ]], or a revision such as HEAD@{2}.
      if (/=~\s+\S+$|\bgit\s.*@$/.test(line.slice(0, index))) return false;
      const isDescriptor = /[<>]/.test(line.charAt(index + all.length));
      return ofParallel.test(mark) || (named.test(mark) && !isDescriptor);
    },
  );
  const quoted = [...line.matchAll(quotedPlaceholders)].filter(
    ({ 1: mark = "", index }) =>
      !known.includes(mark) && ["double", "parameter", "document"].includes(syntax[index] ?? ""),
  );
  return [...new Set([...found, ...quoted].map(([all]) => all))];
}
