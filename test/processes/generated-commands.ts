// Generates lines for `skein map --bash`, each with the outcome that its construction implies.

import * as fc from "fast-check";

export interface GeneratedCommand {
  readonly line: string;
  /** The task's exit code after a failed member of its pipeline, which bash ignores. It is 0 if the line tolerates that. */
  readonly hiddenCode: number;
}

/** A value that runs as code creates this file. */
export const canary = "CANARY";

export const hostileNames = [
  `$(touch ${canary})`,
  `\`touch ${canary}\``,
  `a;touch ${canary};#`,
  `';touch ${canary};'`,
  `";touch ${canary};"`,
  `a\ntouch ${canary}\n`,
  `a >${canary} `,
  "two  blanks",
  "[a-z]*",
  "{#}{a,b}",
  "$SETTING\\",
  "ü😀.tar",
];

/** The files that the lines need. */
export const scripts = { "setting.sh": 'echo "$SETTING" "$1"' };

const value = fc.constantFrom("{}", "{.}", "{/}", "{//}", "{/.}", "{1}", "x{/.}y", "{a,b}{#}");
const withValue = (...templates: string[]) =>
  fc
    .tuple(fc.constantFrom(...templates), value)
    .map(([text, one]) => text.replaceAll("VALUE", one));

const source = withValue(
  "printf '<%s>\\n' VALUE",
  "cat {}",
  "cat < {}",
  "cksum {}",
  "cat <<< VALUE",
  "cat <(echo VALUE) {}",
  'echo "$(printf %s VALUE)" "$SETTING"',
  "echo $(({#} * 7 % 4))",
  "yes VALUE | head -2",
  `sh -c 'printf "%s\\n" "$1"' sh VALUE`,
  "bash setting.sh VALUE",
);
const filter = fc.constantFrom("cat", "sort -r", "tr a-z A-Z", "wc -c", "awk '{print NF}'");
const pipeline = fc
  .tuple(source, fc.array(filter, { maxLength: 2 }))
  .map((parts) => parts.flat().join(" | "));
const redirection = fc.constantFrom("> {.}.out", ">> {#}.log", "&> {//}/new_{/}", "2>&1", ">&2");
const condition = withValue(
  "[[ VALUE == *a* ]]",
  "[ -s {} ]",
  // GNU parallel quotes no value if the first word of the line has a placeholder.
  "(( {#} % 2 ))",
  "[[ {#} -gt 2 ]]",
  "yes | grep -q y",
  "echo y | grep -q n",
  "! true | cat",
);
const variable = withValue(
  'v=VALUE; echo "${v%.*}" ${#v} "${v// /_}"',
  'a=(VALUE {#}); echo "${a[@]}" ${#a[@]}',
  'set -- VALUE; echo $# "$1"',
  "let n={#}+1; echo $n ${SETTING:{#}}",
  "W=VALUE printenv W",
  'for w in VALUE $SETTING; do echo "$w"; done',
  "mkdir -p copies/{//} && cp {} copies/{}",
);
const statements = fc.tuple(
  variable,
  fc.tuple(pipeline, redirection).map((parts) => parts.join(" ")),
  fc.tuple(condition, pipeline).map(([test, body]) => `if ${test}; then ${body}; else echo no; fi`),
  fc.tuple(condition, source).map(([test, body]) => `${test} && ${body}; echo $?`),
);

/** After a failure of LAST, nothing more is written, so the output of a failed task is that of bash. */
export const checkedEndings = [
  "LAST",
  "LAST > {#}.last # it's the end",
  "f() { LAST; }; f {}",
  "while read -r _; do LAST; done <<< once",
  "if [ -e {} ]; then LAST; fi",
  "LAST; exit $?",
  "LAST && exit 0",
  "LAST; true",
  "LAST || true",
  "for round in 1 2; do [ $round = 2 ] || LAST; done",
  "(cd . && LAST)",
  "v=$(LAST) && : $v",
  "echo once | while read -r _; do LAST; done",
];
export const uncheckedEndings = ["set +e; LAST; echo $?"];

/** A member of the pipeline LAST fails for the inputs with odd numbers. */
export function commandsEndingWith(ending: string): fc.Arbitrary<GeneratedCommand> {
  const parts = fc.record({
    before: statements.chain((all) => fc.shuffledSubarray(all, { minLength: all.length })),
    separator: fc.constantFrom("; ", "\n"),
    first: pipeline,
    last: filter,
    code: fc.integer({ min: 1, max: 125 }),
  });
  return parts.map(({ before, separator, first, last, code }) => {
    const failing = `${first} | (cat; exit $(({#} % 2 * ${code}))) | ${last}`;
    return {
      line: [...before, ending.replace("LAST", () => failing)].join(separator),
      hiddenCode: checkedEndings.includes(ending) ? code : 0,
    };
  });
}

/** Each line makes bash read VALUE, or a variable that holds it, as code. */
export const evaluatingCommands = fc
  .tuple(
    fc.constantFrom(
      "eval echo WORD",
      'trap "echo; echo WORD" EXIT',
      'bash -euo pipefail -c "echo WORD"',
      'echo "echo WORD" | sh',
      'bash <<< "echo WORD"',
      "bash <<END\necho WORD\nEND",
      'source <(echo "echo WORD")',
    ),
    fc.constantFrom("$v", "${v%.txt}", "$(echo $v)"),
    fc.constantFrom(`$(touch ${canary})`, `\`touch ${canary}\``, `a;touch ${canary}`),
  )
  .map(([use, word, code]): [line: string, value: string] => [
    `v={}; ${use.replace("WORD", () => word)}`,
    code,
  ]);
