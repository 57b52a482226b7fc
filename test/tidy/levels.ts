// Keeps the core's knowledge of feature levels in one place. A comparison in the fold must stay forever, and one in a
// decision goes with the next release, but inline the two look alike.

import { servesTests, type Finding, type Rule, type Source } from "./source.ts";

/** The files that implement levels. */
const implementing = /^src\/core\/(masters\/(feature-level|level-table|old-rules|lead)|turn)\.ts$/;
/** The files that only store the level, and so may name it as a field or a list's item. */
const storing = /^src\/core\/(digest|snapshot|state)\.ts$/;

const remedy =
  "in the fold, add a predicate to src/core/masters/old-rules.ts; in a decision, use mayWrite or checkLevel.";

export const checkFeatureLevels: Rule = (sources) =>
  sources
    .filter(({ path }) => /^src\/core\/.*\.ts$/.test(path))
    .filter(({ path }) => !servesTests(path) && !implementing.test(path))
    .flatMap(levelFindings);

function levelFindings({ path, code }: Source): readonly Finding[] {
  return code.flatMap(({ kind, text, line }, at) => {
    if (kind !== "word" || text !== "featureLevel") return [];
    const isStored = storing.test(path) && [",", ":"].includes(code[at + 1]?.text ?? "");
    const what = "the feature level is read here.";
    return isStored ? [] : [{ path, line, rule: "levels", what, remedy }];
  });
}
