/** The files that `npm pack` takes, in a project that has only them and their dependencies. Needs `npm run build`. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { build } from "esbuild";
import { afterAll, beforeAll, expect, test } from "vitest";
import { entryPointsOf } from "./released/releases.ts";
import { checkLinks } from "./tidy/documents.ts";
import { sourceOf } from "./tidy/source.ts";

const root = join(import.meta.dirname, "..");
const project = realpathSync(mkdtempSync(join(tmpdir(), "skein-packed-")));
const installed = join(project, "node_modules", "skein");
const read = (path: string) => readFileSync(join(installed, path), "utf8");
let paths: readonly string[] = [];
let dependencies: readonly string[] = [];

beforeAll(() => {
  const words = ["pack", "--dry-run", "--json", "--ignore-scripts", "--offline"];
  const [{ files }] = JSON.parse(execFileSync("npm", words, { cwd: root, encoding: "utf8" }));
  paths = files.map(({ path }: { readonly path: string }) => path);
  for (const path of paths) cpSync(join(root, path), join(installed, path));
  dependencies = Object.keys(JSON.parse(read("package.json")).dependencies);
  for (const name of [...dependencies, "@types/node"]) {
    const link = join(project, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, "node_modules", name), link);
  }
});
afterAll(() => rmSync(project, { recursive: true }));

function node(...args: readonly string[]) {
  return spawnSync(process.execPath, args, {
    cwd: project,
    env: { HOME: project },
    encoding: "utf8",
  });
}

test("a master serves the files that npm packs, except those that git does not track", () => {
  const listing = "dist/package-contents.json";
  const served = new Set([
    ...Object.keys(JSON.parse(read(listing)).files),
    listing,
    "package.json",
  ]);
  expect([...served].filter((path) => !paths.includes(path))).toEqual([]);
  const others = ["ls-files", "--others", "docs", "deploy", "examples"];
  const untracked = String(spawnSync("git", others, { cwd: root }).stdout).split("\n");
  expect(paths.filter((path) => !served.has(path) && !untracked.includes(path))).toEqual([]);
});

test("the dashboard's scripts are at most 250 kB, packed", () => {
  const scripts = paths.filter((path) => /^dist\/dashboard\/assets\/.*\.js\.gz$/.test(path));
  const sizes = scripts.map((path) => readFileSync(join(installed, path)).length);
  expect(sizes.reduce((a, b) => a + b, 0)).toBeLessThan(250_000);
  // A page could not load a second script after its master has died.
  expect(scripts).toHaveLength(1);
});

test("it has every file of deploy that git tracks", () => {
  const tracked =
    spawnSync("git", ["ls-files", "deploy"], { cwd: root, encoding: "utf8" }).stdout ?? "";
  expect(tracked.split("\n").filter((path) => path !== "" && !paths.includes(path))).toEqual([]);
});

test("it has the files from which a running worker of an older version starts its slots", () => {
  const mains = ["slots/slot-main", "slots/slot-thread", "replicas/replica-main"];
  const files = mains.flatMap((main) => [`dist/worker/${main}.js`, `dist/worker/${main}.mjs`]);
  expect(paths).toEqual(expect.arrayContaining(files));
});

test("no link leads to a missing file, and no file names a source map", () => {
  const sources = paths.map((path) => sourceOf(path, read(path)));
  expect(checkLinks(sources)).toEqual([]);
  const mapped = sources.filter(({ text }) => /^\/[/*]# sourceMappingURL=/m.test(text));
  expect(mapped.map(({ path }) => path)).toEqual([]);
});

test("its notices credit every bundled package, with the locked version and its license", () => {
  const notices = read("THIRD-PARTY-NOTICES.md");
  const rows = [...notices.matchAll(/^\| `(\S+)` \| (\S+) \| (\S+) \|/gm)];
  // esbuild leaves the paths of most modules in a bundle. Vite leaves none.
  const inBundles = paths
    .filter((path) => /^dist\/.*\.[cm]js$/.test(path))
    .flatMap((path) => [
      ...read(path).matchAll(/(?:\/\/ |")node_modules\/((?:@[\w-]+\/)?\w[\w.-]*)\//g),
    ])
    .map(([, name]) => name);
  expect(inBundles).toEqual(expect.arrayContaining(["fastify", "zod"]));
  const inDashboard = ["react", "react-dom", "scheduler", "@tanstack/query-core"];
  expect(rows.map(([, name]) => name)).toEqual(
    expect.arrayContaining([...new Set(inBundles), ...inDashboard]),
  );
  const locked = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")).packages;
  for (const [, name, version, license] of rows) {
    const copies = Object.keys(locked).filter((path) => path.endsWith(`node_modules/${name}`));
    expect(copies.map((path) => locked[path])).toContainEqual(
      expect.objectContaining({ version, license }),
    );
    // A license may have headings of its own, so only that of the next package ends a section.
    const section = notices.split(`\n## ${name} ${version}\n`)[1]?.split(/\n## \S+ \d+\.\d+\./)[0];
    expect(section, name).toMatch(/copyright/i);
  }
});

test("every module imports only the package's files, its dependencies and Node", async () => {
  const modules = paths.filter((path) => /^dist\/(?!dashboard\/|cli\/main\.js).*\.js$/.test(path));
  const contents = modules.map((path) => `import "./${path}";`).join("\n");
  const peers = Object.keys(JSON.parse(read("package.json")).peerDependencies);
  const { errors } = await build({
    stdin: { contents, resolveDir: installed },
    external: [...dependencies, ...peers],
    bundle: true,
    platform: "node",
    format: "esm",
    write: false,
    logLevel: "silent",
  });
  expect(errors).toEqual([]);
});

test("every entry point compiles without skipLibCheck, and loads", () => {
  const names = [...entryPointsOf(installed).keys()].map((name) => join("skein", name));
  const program = names.map((name, i) => `export * as entry${i} from "${name}";`).join("\n");
  writeFileSync(join(project, "all.mts"), program);
  const flags = ["--strict", "--module", "nodenext", "--target", "esnext", "--types", "node"];
  const tsc = join(root, "node_modules", ".bin", "tsc");
  expect(node(tsc, ...flags, "all.mts")).toMatchObject({ status: 0, stdout: "" });
  expect(node("all.mjs")).toMatchObject({ status: 0, stderr: "" });
});

const commonjs = ["skein", "skein/producer", "skein/testing", "skein/worker"];
/** With this flag, Node resolves and loads a package as Jest does. */
const withoutEsm = "--no-experimental-require-module";

test.for([...commonjs, "skein/client", "skein/journal"])(
  "%s has the same exports for a loader that cannot require an ES module",
  (name) => {
    const program = `import("${name}").then((imported) =>
    assert.deepEqual(Object.keys(require("${name}")).sort(), Object.keys(imported)))`;
    expect(node(withoutEsm, "-e", program)).toMatchObject({ status: 0, stderr: "" });
  },
);

test("in Node, require and import give the same copy of every entry point", () => {
  const names = [...entryPointsOf(installed).keys()].map((name) => join("skein", name));
  const program = `for (const name of ${JSON.stringify(names)})
    import(name).then((imported) => assert.deepStrictEqual({ ...require(name) }, { ...imported }))`;
  expect(node("-e", program)).toMatchObject({ status: 0, stderr: "" });
});

test("tasks and errors are recognized across all copies", () => {
  const program = `import("skein").then(async (imported) => {
    const [sdk, producer, { runTask }, worker] = ${JSON.stringify(commonjs)}.map(require);
    const copies = [imported, sdk, producer, worker];
    assert.equal(new Set(copies.map((one) => one.SkeinError)).size, copies.length);
    for (const one of copies) for (const other of copies)
      assert(new one.SkeinError("invalid", "no") instanceof other.SkeinError);
    for (const { defineTask } of [imported, sdk, worker]) {
      const run = (n, ctx) => ctx.step("send", () => producer.createProducer().enqueue("mail", n));
      const task = defineTask({ name: "order", run });
      assert(imported.isTask(task) && sdk.isTask(task));
      worker.createWorker({ app: "shop" }).handle(task);
      console.log((await runTask(task, 7)).enqueued[0].input);
    }
  })`;
  expect(node(withoutEsm, "-e", program)).toMatchObject({ stdout: "7\n7\n7\n", stderr: "" });
});

test("a CommonJS program compiles with node16, and its tasks keep their types across entry points", () => {
  const program = `import { defineTask } from "skein";
    import { SkeinError } from "skein/producer";
    import { runTask } from "skein/testing";
    import { createWorker } from "skein/worker";
    export const half = defineTask({ name: "half", run: (n: number) => n / 2 });
    export const { jobs } = createWorker({ app: "shop" }).handle(half);
    export const error: SkeinError = new SkeinError("invalid", "no");
    // @ts-expect-error
    void jobs.enqueue("half", "1");
    // @ts-expect-error
    void runTask(half, "1");`;
  writeFileSync(join(project, "old.cts"), program);
  const flags = "--strict --declaration --module node16 --target esnext --types node".split(" ");
  const tsc = join(root, "node_modules", ".bin", "tsc");
  expect(node(tsc, ...flags, "old.cts")).toMatchObject({ status: 0, stdout: "" });
});

test("TypeScript's old resolution, which ignores `exports`, finds the types of every entry point", () => {
  const { types, typesVersions } = JSON.parse(read("package.json"));
  for (const [name, path] of entryPointsOf(installed)) {
    expect(name === "." ? [types] : typesVersions["*"][name.slice(2)]).toEqual([`./dist/${path}`]);
  }
});

test("skein/worker is one file, which needs no other file and no package but the tracing API", async () => {
  const { metafile, warnings } = await build({
    stdin: { contents: 'export * from "skein/worker";', resolveDir: project },
    absWorkingDir: installed,
    external: ["@opentelemetry/api"],
    bundle: true,
    platform: "node",
    metafile: true,
    write: false,
    logLevel: "silent",
    logOverride: { "unsupported-require-call": "warning", "unsupported-dynamic-import": "warning" },
  });
  expect(warnings).toEqual([]);
  const files = Object.keys(metafile.inputs).filter((path) => path !== "<stdin>");
  const own = ["worker.cjs", "worker-names.cjs", "worker.mjs"];
  expect(files).toEqual(own.map((name) => `dist/commonjs/${name}`));
  // In an ES module, a bundler cannot provide `require` for Node's own modules.
  const required = metafile.inputs["dist/commonjs/worker.cjs"]?.imports.map(({ path }) => path);
  expect(required).toEqual(["@opentelemetry/api"]);
  expect(read("dist/commonjs/worker.cjs")).not.toMatch(/import\.meta|__filename|createRequire/);
});

/** The limits of src/producer/size.test.ts, and 20,000 for the classes of `ws` that the build adds. */
const producerBytesMax = 145_000;

test.for([
  ["its modules", ["node", "module"], "dist/producer/node.js"],
  ["its single file", ["node"], "dist/producer/node.mjs"],
] as const)(
  "the producer for Node bundles for any platform from %s, without a package or a Node module",
  async ([, conditions, entryPoint]) => {
    const { metafile, warnings } = await build({
      stdin: { contents: 'export * from "skein/producer";', resolveDir: project },
      absWorkingDir: installed,
      platform: "neutral",
      conditions: [...conditions],
      bundle: true,
      minify: true,
      metafile: true,
      write: false,
      logLevel: "silent",
      logOverride: { "unsupported-require-call": "warning" },
    });
    expect(warnings).toEqual([]);
    const files = Object.keys(metafile.inputs).filter((path) => path !== "<stdin>");
    expect(files).toContain(entryPoint);
    expect(files.filter((path) => !path.startsWith("dist/"))).toEqual([]);
    // A `require` inside `try` is not an error for esbuild, but it is for other bundlers.
    const [output] = Object.values(metafile.outputs);
    expect(output?.imports).toEqual([]);
    expect(output?.bytes).toBeLessThan(producerBytesMax);
  },
);

/** The first frame in the package: its function, its file, and the line of code that it points to. */
function firstFrame(stack: string) {
  const [, name, path = "", line] =
    /at (?:async )?(\S+) \(\S*\/node_modules\/skein\/(\S+):(\d+):\d+\)/.exec(stack) ?? [];
  expect(existsSync(join(installed, path)) && name, stack).toBeTruthy();
  return { name, path, code: read(path).split("\n")[Number(line) - 1] };
}

const cli = join(installed, "dist", "cli", "main.js");
const readable = {
  name: expect.stringMatching(/^[\w.#]{5,}$/),
  code: expect.stringMatching(/^ +\S/),
};

test("a stack trace of the SDK names the function and its module", () => {
  const { stderr } = node("-e", 'import("skein").then(({ defineTask }) => defineTask({}))');
  expect(firstFrame(stderr)).toEqual({
    ...readable,
    path: expect.stringMatching(/^dist\/(sdk|options)\//),
  });
});

test("a stack trace of a short command names the function and its module", () => {
  const { stderr } = node(
    cli,
    "status",
    "--debug",
    "--token-file",
    "missing",
    "--url",
    "http://127.0.0.1:1",
  );
  expect(firstFrame(stderr)).toEqual({
    ...readable,
    path: expect.stringMatching(/^dist\/.*\.js$/),
  });
});

test.for(["master", "worker"])(
  "a stack trace of a %s names the function and a readable line",
  (daemon) => {
    // The trace is that of the daemon's first message.
    writeFileSync(
      join(project, "trace.cjs"),
      "process.stderr.write = () => process.exit(void console.log(new Error().stack));",
    );
    const { stdout } = node("--require", "./trace.cjs", cli, daemon, "--unknown");
    expect(firstFrame(stdout)).toEqual({
      ...readable,
      path: `dist/cli/bundles/skein-${daemon}.cjs`,
    });
  },
);
