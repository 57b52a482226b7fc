// Tests the tidy rules themselves. Each rule must reject a bad file and accept a good one.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";

import { checkCitedDocuments, checkRuleNumbers } from "./citations.ts";
import { checkCodeBlocks } from "./code-blocks.ts";
import { checkCoreWords } from "./core-words.ts";
import {
  checkCommands,
  checkDependencyTable,
  checkLinks,
  checkQuotedPaths,
  checkTitles,
} from "./documents.ts";
import { checkFolderCircles } from "./folders.ts";
import { importsOf } from "./imports.ts";
import { checkLayers } from "./layers.ts";
import { checkFeatureLevels } from "./levels.ts";
import { checkCitedSources, checkEarlierVersions } from "./manual.ts";
import { checkDeadFiles, checkPackages } from "./modules.ts";
import { checkFaultTests, checkRuleTests } from "./named-tests.ts";
import { checkParsedSentences } from "./sentences.ts";
import { checkSignals } from "./signals.ts";
import { describeFinding, readRepository, sourceOf, type Rule } from "./source.ts";
import { checkCertificateChecks, checkHttpClients } from "./tls.ts";
import { tokensOf } from "./tokens.ts";
import {
  checkLock,
  checkMachinePaths,
  checkOwnName,
  checkSkippedTests,
  checkWordList,
} from "./words.ts";

const manifest = {
  bin: { skein: "./dist/cli/main.js" },
  scripts: { test: "vitest run", demo: "tsx examples/film/film.ts" },
  dependencies: { zod: "4" },
  devDependencies: { vitest: "4" },
};

/** The dashboard's manifest. Only the dashboard may import these packages. */
const page = { devDependencies: { react: "19" } };

/** Runs a rule on file texts keyed by path, and returns each finding as “path:line what”. */
function found(rule: Rule, files: Readonly<Record<string, string>>): readonly string[] {
  const all = {
    "package.json": JSON.stringify(manifest),
    "dashboard/package.json": JSON.stringify(page),
    "ARCHITECTURE.md": "# A\n",
    ...files,
  };
  const findings = rule(Object.entries(all).map(([path, text]) => sourceOf(path, text)));
  return findings.map(({ path, line, what }) => `${path}:${line} ${what}`);
}

describe("the scanner", () => {
  const words = (text: string): readonly string[] =>
    tokensOf(text)
      .filter(({ kind }) => kind === "word")
      .map((token) => token.text);

  it("keeps comments, strings, templates and regular expressions apart from code", () => {
    expect(words("a // b\n/* c */ 'd' \"e\"; /f'g/; h")).toEqual(["a", "h"]);
    expect(words("`a ${b + `c ${d}`} e` + f")).toEqual(["b", "d", "f"]);
    expect(words("x = a / b / c; y = {}; /['\"]/.test(z)")).toContain("z");
    expect(words("const p = `'${q({ r: '}' })}`; s")).toEqual(["const", "p", "q", "r", "s"]);
  });
  it("counts lines through comments and templates", () => {
    const last = tokensOf("/* 1\n2 */ `3\n${a}\n4` b").at(-1);
    expect(last).toMatchObject({ text: "b", line: 4 });
  });
  it("reads imports of every form", () => {
    const text = [
      'import { a, type b as c } from "./1.ts";',
      'import type { D } from "./2.ts";',
      'export * from "./3.ts";',
      'import "./4.ts";',
      'type E = import("./5.ts").E;',
      'export const f = "from"; const from = "./no.ts";',
      'import { type G } from "./6.ts";',
    ].join("\n");
    const imports = importsOf(sourceOf("x.ts", text));
    expect(imports.map(({ specifier }) => specifier)).toEqual(
      [1, 2, 3, 4, 5, 6].map((n) => `./${n}.ts`),
    );
    expect(imports.map(({ typeOnly }) => typeOnly)).toEqual([
      false,
      true,
      false,
      false,
      false,
      true,
    ]);
    expect(imports[0]?.names).toEqual(["a", "b"]);
  });
});

describe("rules about layers and the core", () => {
  it("refuse an import against the direction, even of a type", () => {
    const files = { "src/core/a.ts": 'import type { M } from "../master/m.ts";' };
    expect(found(checkLayers, files)).toEqual([
      "src/core/a.ts:1 core may not import master (src/master/m.ts).",
    ]);
    expect(found(checkLayers, { "src/master/a.ts": 'import { c } from "../core/c.ts";' })).toEqual(
      [],
    );
  });
  it("let core have the words and three pure modules of protocol, and the type ErrorCode", () => {
    const core = (line: string): readonly string[] => found(checkLayers, { "src/core/a.ts": line });
    expect(core('import { a } from "../protocol/lines.ts";')).toEqual([]);
    expect(core('import type { ErrorCode } from "../protocol/errors.ts";')).toEqual([]);
    expect(core('import { errors } from "../protocol/errors.ts";')).toHaveLength(1);
    expect(core('import { routes } from "../protocol/routes.ts";')).toHaveLength(1);
    expect(core('import { z } from "zod";')).toHaveLength(1);
  });
  it("let ids, model and limits import nothing but each other", () => {
    const ids = (line: string): readonly string[] =>
      found(checkLayers, { "src/protocol/ids.ts": line });
    expect(ids('import { limits } from "./limits.ts";')).toEqual([]);
    expect(ids('import { lines } from "./lines.ts";')).toHaveLength(1);
    expect(ids('import { z } from "zod";')).toHaveLength(1);
  });
  it("keep Node out of client, core and protocol, but not out of their tests", () => {
    const line = 'import { readFileSync } from "node:fs";';
    const paths = ["src/client/a.ts", "src/core/a.ts", "src/protocol/a.ts"];
    for (const path of paths) expect(found(checkLayers, { [path]: line })).toHaveLength(1);
    expect(found(checkLayers, { "src/core/a.test.ts": line, "src/worker/a.ts": line })).toEqual([]);
  });
  it("refuse a file in no layer", () => {
    expect(found(checkLayers, { "src/utils/a.ts": "" })).toHaveLength(1);
  });
  it("refuse clocks, chance, locale, waiting and for-in in core", () => {
    const core = (line: string): readonly string[] =>
      found(checkCoreWords, { "src/core/a.ts": line });
    const wrong = [
      "Date.now()",
      "Math.random()",
      "Math.exp(1)",
      "a.localeCompare(b)",
      "n.toLocaleString()",
      "new Intl.Collator()",
      "new WeakRef(a)",
      "async () => 1",
      "let p: Promise<void>",
      "setTimeout(f)",
      "for (const k in o) f(k)",
      "for (k in o) f(k)",
    ];
    for (const line of wrong) expect(core(line), line).toHaveLength(1);
    const right =
      "// Date\nMath.floor(1); const s = 'await'; for (const a of b) c(); if (a in b) d();";
    expect(core(right)).toEqual([]);
  });
});

describe("rules about files and modules", () => {
  it("find what nobody imports, and what only tests import", () => {
    const files = {
      "src/cli/main.ts": 'import "./a.ts"; new URL("./thread.ts", import.meta.url);',
      "src/cli/a.ts": "",
      "src/cli/thread.ts": "",
      "src/cli/dead.ts": "",
      "src/cli/tested.ts": "",
      "src/cli/tested.test.ts": 'import "./tested.ts"; import "./x.fixture.ts";',
      "src/cli/x.fixture.ts": "",
    };
    expect(found(checkDeadFiles, files)).toEqual([
      "src/cli/dead.ts:1 nobody imports this file.",
      "src/cli/tested.ts:1 only tests import this file.",
    ]);
  });
  it("refuse packages that users do not install", () => {
    const text = 'import "zod/v4";\nimport "vitest";\nimport "left-pad";';
    expect(found(checkPackages, { "src/lib/a.ts": text, "test/a.ts": text })).toHaveLength(3);
    const drawn = 'import "react";';
    expect(found(checkPackages, { "dashboard/src/a.tsx": drawn })).toEqual([]);
    expect(found(checkPackages, { "src/lib/a.ts": drawn })).toHaveLength(1);
  });
});

describe("rules about words", () => {
  it("refuse paths of one machine", () => {
    const files = { "src/lib/a.ts": 'const a = "/home/x";' };
    expect(found(checkMachinePaths, files)).toEqual([
      "src/lib/a.ts:1 “/home/x…” exists on one machine only.",
    ]);
    expect(found(checkMachinePaths, { "a.md": "https://a.b/work/c and ../work/d" })).toEqual([]);
  });
  it("refuse focused, open and unexplained skipped tests", () => {
    const skipped = (line: string): readonly string[] =>
      found(checkSkippedTests, { "src/lib/a.test.ts": line });
    for (const line of ['it.only("a")', 'test.todo("a")', 'it.skip("a")', "describe.skip(name)"]) {
      expect(skipped(line), line).toHaveLength(1);
    }
    expect(skipped('it.skip("a (no second disk here)"); it("b"); x.only()')).toEqual([]);
  });
  it("refuse a lock that names a registry", () => {
    const lock = '{\n"resolved": "https://registry.npmjs.org/a/-/a.tgz" }';
    expect(found(checkLock, { "package-lock.json": lock })).toHaveLength(1);
  });
});

describe("rules about documents", () => {
  it("keep readers from asking the registry for Skein", () => {
    const bad = "npx skein@1 join\nnpx skein up\nnpm install --global skein && cd x\n";
    const good = "npm install -g ./skein.tgz\nnpx --no -- skein up\n";
    expect(
      found(checkOwnName, { "docs/a.md": bad + good, "README.md": "npx skein up" }),
    ).toHaveLength(3);
  });
  it("find paraphrases from the word list, but not inside other words", () => {
    const text = "It goes on, and fails for good.\nWe recommend that it goes online.\n";
    expect(found(checkWordList, { "docs/a.md": text, "src/a.test.ts": text })).toHaveLength(2);
  });
  it("ask for exactly one title", () => {
    expect(found(checkTitles, { "a.md": "# A\n\n# B\n", "b.md": "## B\n" })).toHaveLength(2);
    expect(found(checkTitles, { "a.md": "# A\n\n```sh\n# not a title\n```\n" })).toEqual([]);
  });
  it("ask for the language of every code block in the manual", () => {
    const places = (path: string, text: string) =>
      found(checkCodeBlocks, { [path]: text }).map((finding) => finding.split(" ")[0]);
    const bad = "```\na\n```\n\n    b\n    c\n\n1. Item\n\n       d\n";
    const good =
      "```ts\n\n    a;\n```\n\n1. Item\n   - Inner\n\n     Text\n\n     ```sh\n     b\n     ```\n";
    expect(places("docs/a.md", bad)).toEqual(["docs/a.md:1", "docs/a.md:5", "docs/a.md:10"]);
    expect(places("docs/internals/a.md", bad)).toEqual([]);
    expect(places("README.md", good)).toEqual([]);
  });
  it("find dead links and dead anchors", () => {
    const text = "# A title\n[a](b.md) [b](#a-title) [c](#gone) [d](https://x.y) [e](docs/)";
    expect(found(checkLinks, { "a.md": text, "docs/c.md": "# C" })).toEqual([
      "a.md:2 b.md leads to b.md, which does not exist.",
      "a.md:2 a.md has no heading “gone”.",
    ]);
  });
  it("know the pictures that documents show", () => {
    const root = mkdtempSync(join(tmpdir(), "skein-tidy-"));
    try {
      writeFileSync(join(root, "a.md"), "![a](a.png) ![b](b.png)");
      writeFileSync(join(root, "a.png"), "");
      expect(checkLinks(readRepository(root)).map(({ what }) => what)).toEqual([
        "b.png leads to b.png, which does not exist.",
      ]);
    } finally {
      rmSync(root, { recursive: true });
    }
  });
  it("find paths in backticks that do not exist", () => {
    const files = { "a.md": "`src/lib/a.ts` and `src/lib/gone.ts`", "src/lib/a.ts": "" };
    expect(found(checkQuotedPaths, files)).toEqual(["a.md:1 `src/lib/gone.ts` does not exist."]);
  });
  it("find commands that are no scripts", () => {
    const text =
      "`npm ci && npm run demo`, `npm test`, npm works, `npm run gone`\n\n    npm run lost\n";
    expect(found(checkCommands, { "a.md": text })).toEqual([
      "a.md:1 “npm run gone” is not a script of package.json.",
      "a.md:3 “npm run lost” is not a script of package.json.",
    ]);
  });
  it("ask for a reason for every dependency", () => {
    const table = "# A\n\n| `zod` | schemas |\n";
    expect(found(checkDependencyTable, { "ARCHITECTURE.md": table })).toEqual([
      "ARCHITECTURE.md:1 package.json depends on vitest; the table does not.",
    ]);
  });
});

it("a finding says where, which rule, what is wrong and what to do", () => {
  const finding = {
    path: "a.ts",
    line: 3,
    rule: "layers",
    what: "it is wrong.",
    remedy: "mend it.",
  };
  expect(describeFinding(finding)).toBe("a.ts:3  layers: it is wrong. Do: mend it.");
});

describe("citations", () => {
  it("a rule number in a comment, a test title or a document must be defined once", () => {
    const files = {
      "docs/internals/rules.md": "- **K7** Slices.\n- **L1** Append first.\n- **K7** Again.",
      "src/a.ts": '/** It keeps K7\n and (PS2). */ const path = "M1 2";',
      "src/a.test.ts": 'it("holds R1 and L1", f); it.skipIf(x)(`R2`, f);',
      "docs/b.md": "See K77.",
    };
    expect(found(checkRuleNumbers, files)).toEqual([
      "docs/internals/rules.md:3 K7 is defined twice.",
      "src/a.ts:2 docs/internals/rules.md does not define PS2.",
      "src/a.test.ts:1 docs/internals/rules.md does not define R1.",
      "src/a.test.ts:1 docs/internals/rules.md does not define R2.",
      "docs/b.md:1 docs/internals/rules.md does not define K77.",
    ]);
  });
  it("a rule must name a test, by an existing file and a part of exactly one title", () => {
    const files = {
      "docs/internals/rules.md": [
        '- **K1** Good.\n  - `src/a.test.ts` "adds tasks"\n  - `test/scenarios/b.txt` "is closed"',
        '- **K2** Only code. `src/a.ts` "adds tasks"',
        '- **K3** `src/gone.test.ts` "adds tasks"',
        '- **K4** `src/a.test.ts` "adds tasks", "only a comment"',
        '- **K5** `src/a.test.ts` "a part"',
        '- **K6** `src/a.test.ts` "adds tasks",\n  "afterAll"',
      ].join("\n"),
      "src/a.ts": 'const text = "adds tasks";',
      "src/a.test.ts":
        'it("a part adds tasks", f); it("a part is late", f); afterAll(f); // only a comment',
      "test/scenarios/b.txt": "# An open job is closed.\nsubmit a open",
    };
    expect(found(checkRuleTests, files)).toEqual([
      "docs/internals/rules.md:4 K2 names no test.",
      "docs/internals/rules.md:5 K3 names src/gone.test.ts, which does not exist.",
      'docs/internals/rules.md:6 K4 names "only a comment", which occurs 0 times in src/a.test.ts.',
      'docs/internals/rules.md:7 K5 names "a part", which occurs 2 times in src/a.test.ts.',
      'docs/internals/rules.md:8 K6 names "afterAll", which occurs 0 times in src/a.test.ts.',
    ]);
  });
  it("a known fault must have an internal entry that names a test that is marked as failing", () => {
    const files = {
      "docs/guarantees.md": [
        "- Not a fault.",
        "## Known faults",
        "- **Good.** It is\n  described.",
        "### A group",
        "- No title.",
        "- **Untested.**",
        "- **Only words.**",
        "- **Passes.**",
        "- **Gone.**",
        "## Another section",
        "- Not a fault either.",
      ].join("\n"),
      "docs/internals/guarantee-tests.md": [
        "## Known faults",
        '- **Good.**\n  `src/a.test.ts` "is refunded"',
        '- **Hidden.** `src/a.test.ts` "is refunded"',
        "- **Only words.**",
        '- **Passes.** `src/a.test.ts` "is refunded", "is reported"',
        '- **Gone.** `src/a.test.ts` "is gone"',
      ].join("\n"),
      "src/a.test.ts": 'test.fails("it is refunded", f); test("it is reported", f);',
    };
    const [known, tested] = Object.keys(files);
    expect(found(checkFaultTests, files)).toEqual([
      `${known}:6 The fault has no entry with the same bold title in ${tested}.`,
      `${known}:7 The fault has no entry with the same bold title in ${tested}.`,
      `${tested}:4 The fault has no entry with the same bold title in ${known}.`,
      `${tested}:5 The fault names no test.`,
      `${tested}:6 The fault names "is reported", which is not marked as failing.`,
      `${tested}:7 The fault names "is gone", which occurs 0 times in src/a.test.ts.`,
    ]);
  });
  it("the manual may cite no test or source file", () => {
    const cites = "See `test/a.test.ts`,\n[the code](../src/core/a.ts) and src/core.";
    const files = {
      "docs/a.md": cites,
      "docs/internals/a.md": cites,
      "docs/b.md":
        "<!-- from src/core -->\n`src/own.ts`, [a page](../src/README.md)\n```sh\nls src/core\n```",
      "src/README.md": "",
      "src/core/a.ts": "",
      "test/a.test.ts": "",
    };
    expect(found(checkCitedSources, files)).toEqual([
      "docs/a.md:1 test/a.test.ts is of no use to a reader of the manual.",
      "docs/a.md:2 src/core/a.ts is of no use to a reader of the manual.",
      "docs/a.md:2 src/core is of no use to a reader of the manual.",
    ]);
  });
  it("the manual may name no earlier version, except the previous release on a few pages", () => {
    const both = "Since 0.2.0,\nand 0.1.0.";
    const files = {
      "package.json": '{ "version": "0.3.0" }',
      "CHANGELOG.md": "## 0.3.0 – not released\n## 0.2.0 – a day\n## 0.1.0 – a day",
      "README.md":
        "0.3.0, 10.0.1.0, 0.1.0.7\n<!-- speed:begin -->\n0.1.0\n<!-- speed:end -->\n0.2.0",
      "docs/a.md": both,
      "docs/internals/a.md": both,
      "docs/reference/cli.md": `<!-- Do not edit. --> ${both}`,
      "docs/stability.md": both,
    };
    expect(found(checkEarlierVersions, files)).toEqual([
      "README.md:5 0.2.0 is an earlier version.",
      "docs/a.md:1 0.2.0 is an earlier version.",
      "docs/a.md:2 0.1.0 is an earlier version.",
      "docs/reference/cli.md:2 0.1.0 is an earlier version.",
      "docs/stability.md:2 0.1.0 is an earlier version.",
    ]);
  });
  it("a cited document must be in the repository", () => {
    const files = {
      "docs/internals/rules.md": "See ../ARCHITECTURE.md and issue 4.",
      "src/a.ts": "// docs/internals/rules.md, rules.md\n// design.md, ../shared/rules.md",
    };
    expect(found(checkCitedDocuments, files)).toEqual([
      "docs/internals/rules.md:1 “issue 4” is not in the repository.",
      "src/a.ts:2 “design.md” is not in the repository.",
      "src/a.ts:2 “../shared/rules.md” is not in the repository.",
    ]);
  });
});

describe("folders", () => {
  it("two folders may not import each other, even through different files", () => {
    const down = { "src/a/one.ts": 'import "../b/two.ts";' };
    const up = { "src/b/deep/three.ts": 'import "../../a/four.ts";' };
    expect(found(checkFolderCircles, down)).toEqual([]);
    expect(found(checkFolderCircles, { ...down, ...up })).toEqual([
      "src/a:1 src/a → src/b → src/a, by imports in src/a/one.ts, src/b/deep/three.ts.",
    ]);
  });
});

it.each([
  ["process.kill(pid);", 1],
  ['import { kill } from "node:process";', 1],
  ["tryKill(pid, 0);", 1],
  ['spawnSync("taskkill", args);', 1],
  ["child.process.kill();", 0],
])("%s counts as %d signals without proof", (text, count) => {
  expect(found(checkSignals, { "src/cli/a.ts": text })).toHaveLength(count);
});

it("one connection in one file may go without a certificate check", () => {
  const [on, off] = ["f({ rejectUnauthorized: true });\n", "f({ rejectUnauthorized: false });\n"];
  const files = { "src/lib/tls/pinned.ts": off + on + off, "src/sdk/a.ts": on + off };
  const places = found(checkCertificateChecks, files).map((finding) => finding.split(" ")[0]);
  expect(places).toEqual(["src/lib/tls/pinned.ts:3", "src/sdk/a.ts:2"]);
});

it.each([
  ['import { request as send } from "node:http";', 1],
  ['import https from "node:https";', 1],
  ['const { Pool } = await import("undici");', 1],
  ['const http = process.getBuiltinModule("node:http");', 1],
  ["const socket = new WebSocket(url);", 1],
  ["await fetch(url);", 1],
  ['import { createServer, type IncomingMessage } from "node:http";', 0],
])("%s uses %i foreign HTTP clients", (text, count) => {
  expect(found(checkHttpClients, { "src/sdk/a.ts": text })).toHaveLength(count);
});

it.each([
  ["jobs/stop.ts", "if (state.featureLevel >= 12) stop();", 1],
  ["jobs/stop.ts", "const { featureLevel, jobs } = state;", 1],
  ["digest.ts", "const parts = [state.featureLevel >= 7];", 1],
  ["digest.ts", "const parts = [state.featureLevel, state.term];", 0],
  ["apply.ts", 'const isRaise = kind === "featureLevel";', 0],
  ["masters/old-rules.ts", "const isNew = state.featureLevel >= 12;", 0],
])("the feature level in the core's %s: %s", (file, text, count) => {
  expect(found(checkFeatureLevels, { [`src/core/${file}`]: text })).toHaveLength(count);
});

describe("parsed sentences", () => {
  const writer = { "src/master/a.ts": "const text = `Job ${id} brought new code`;" };
  const count = (code: string, path = "src/cli/b.ts") =>
    found(checkParsedSentences, { ...writer, [path]: code }).length;

  it.each([
    'text.includes("new code")',
    "/(\\w+) brought new/.exec(text)",
    'error?.message?.startsWith("Job")',
    "/silent/.test(row.reason)",
    'error.message === "it broke"',
  ])("finds %s, except in the file for old messages and in tests", (code) => {
    const paths = ["dashboard/src/b.tsx", "src/master/old-messages.ts", "src/cli/b.test.ts"];
    expect([count(code), ...paths.map((path) => count(code, path))]).toEqual([1, 1, 0, 0]);
  });

  it("leaves punctuation and the words of other programs alone", () => {
    expect(count('message.replace(/\\.$/, ""); stderr.includes("out of memory");')).toBe(0);
  });
});
