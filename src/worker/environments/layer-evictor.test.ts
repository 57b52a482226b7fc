import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { silentLog } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import { LayerEvictor } from "./layer-evictor.ts";
import { LayerStore } from "./layer-store.ts";

test("layers may fill environmentsBytesMax, and one more byte evicts an unused layer or is refused", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "skein-layers-"));
  const store = new LayerStore(dir.path, silentLog);
  const evictor = new LayerEvictor(store, limits.environmentsBytesMax);
  const admit = async (name: string, bytes: number) => {
    const folder = join(store.root, name);
    await store.begin(folder);
    await evictor.admit({ folder, base: undefined, bytes, variables: {}, usedAt: 0 });
    return store.all.map((layer) => basename(layer.folder));
  };
  await admit("busy", limits.environmentsBytesMax - 1);
  evictor.hold({ folders: [join(store.root, "busy")] });
  expect(await admit("unused", 1)).toEqual(["busy", "unused"]);
  await expect(admit("large", 2)).rejects.toThrow("--environments-max");
  expect(store.all).toHaveLength(2);
  expect(await admit("next", 1)).toEqual(["busy", "next"]);
});
