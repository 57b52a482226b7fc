import { runInThisContext } from "node:vm";
import * as esbuild from "esbuild";
import { expect, test, vi } from "vitest";
import { freshCopy } from "../../lib/fresh-copy.fixture.ts";
import { unlimitedAttempts } from "../../protocol/model/unlimited-attempts.ts";
import { packageRoot } from "./package-root.ts";

test("Skein's part of a bundle is built again after a failure, but not after a success", async () => {
  // Files share a process, so another one may already have built that part.
  const { packageRoot: plugin } = await freshCopy(import.meta.resolve("./package-root.ts"));
  const build = vi.fn(esbuild.build).mockRejectedValueOnce(new Error("too many open files"));
  // A mock loses the function's type parameter.
  const flaky = { ...esbuild, build: build as typeof esbuild.build };
  const bundle = () =>
    esbuild.build({
      stdin: { contents: 'export { defineTask } from "skein";' },
      bundle: true,
      write: false,
      logLevel: "silent",
      plugins: [{ name: "root", setup: (on) => plugin.setup({ ...on, esbuild: flaky }) }],
    });
  await expect(bundle()).rejects.toThrow("too many open files");
  await bundle();
  await bundle();
  expect(build).toHaveBeenCalledTimes(2);
});

test("variables that shadow globals get the same names as in 0.8.0, so that a key still finds its job", async () => {
  const contents = `export { defineTask } from "skein";
    export let process, console, WeakSet, Proxy, WeakMap;
    use(process, console, WeakSet, Proxy, WeakMap);`;
  const { outputFiles } = await esbuild.build({
    stdin: { contents },
    bundle: true,
    write: false,
    plugins: [packageRoot],
  });
  expect(/^\s*(use\(.*)/m.exec(outputFiles[0]?.text ?? "")?.[1]).toBe(
    "use(process2, console, WeakSet, Proxy2, WeakMap2);",
  );
});

test("a bundle can define a task with an undo and its retry policy", async () => {
  const contents = `import { defineTask } from "skein";
    export default defineTask({ name: "trip", run() {}, undo() {}, undoRetry: { attempts: Infinity } });`;
  const { outputFiles } = await esbuild.build({
    stdin: { contents },
    bundle: true,
    write: false,
    format: "iife",
    globalName: "bundle",
    plugins: [packageRoot],
  });
  const policy: unknown = runInThisContext(
    `(() => {${outputFiles[0]?.text}; return bundle.default.policy; })()`,
  );
  expect(policy).toEqual({ undo: true, undoRetry: { attempts: unlimitedAttempts } });
});
