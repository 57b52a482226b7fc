import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { expect, test } from "vitest";

test("the point-in-time process loads no server, no database and nothing that wires a master", async () => {
  const { metafile } = await build({
    entryPoints: [fileURLToPath(new URL("./past-main.ts", import.meta.url))],
    bundle: true,
    write: false,
    metafile: true,
    platform: "node",
    format: "esm",
    packages: "external",
  });
  const loaded = Object.values(metafile.inputs).flatMap(({ imports }) =>
    imports.map(({ path }) => path),
  );
  expect(loaded).toContain("src/master/api/cluster/status.ts");
  expect(
    loaded.filter((path) => /fastify|sqlite|wiring|^node:(https?|net|tls)$/.test(path)),
  ).toEqual([]);
});
