import { join } from "node:path";
import { build } from "esbuild";
import { expect, test } from "vitest";

/** This only catches the accidental import of a large module. Never shorten a message to meet it. */
const bytesMax = 100_000;
/** The codec of values is the one large module that a producer needs (Y6), so it has a limit of its own. */
const codecBytesMax = 25_000;
const codec =
  /^(values\/(encode|decode|binary|redact|sent-value|inspect|bad-value|value-rules)|text\/exact-json|protocol\/data\/(spellings|values))\.ts$/;

async function bundled(entryPoint: string, external: string[] = []) {
  // For the neutral platform, an import of a Node module is an error.
  const { outputFiles, metafile } = await build({
    entryPoints: [entryPoint],
    absWorkingDir: join(import.meta.dirname, ".."),
    platform: "neutral",
    external,
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
  });
  const parts = Object.values(metafile.outputs).flatMap(({ inputs }) => Object.entries(inputs));
  const codecBytes = parts
    .filter(([path]) => codec.test(path))
    .reduce((sum, [, { bytesInOutput }]) => sum + bytesInOutput, 0);
  return { inputs: Object.keys(metafile.inputs), code: outputFiles[0]?.text ?? "", codecBytes };
}

test("the producer is small, and has no Node module, no package and nothing of the SDK", async () => {
  const { inputs, code, codecBytes } = await bundled("producer/index.ts");
  expect(
    inputs.filter((path) => !/^(producer|client|options|values|protocol|text)\//.test(path)),
  ).toEqual([]);
  expect(code).toContain("/v1/enqueue");
  expect(codecBytes).toBeLessThan(codecBytesMax);
  expect(code.length - codecBytes).toBeLessThan(bytesMax);
});

test("its form for Node adds only the link", async () => {
  // The build replaces this import with a part of `ws`. test/package.test.ts checks the result.
  const { inputs, code, codecBytes } = await bundled("producer/node.ts", ["ws"]);
  expect(
    inputs.filter((path) => !/^(producer|client|options|values|protocol|text|link)\//.test(path)),
  ).toEqual([]);
  expect(code.length - codecBytes).toBeLessThan(bytesMax);
});
