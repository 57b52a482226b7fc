/**
 * The film's tasks. This module is bundled and sent to the workers, so it must have no top-level side effects
 * such as connecting to a cluster.
 */
import { defineTask } from "skein";
import { prepareScene } from "./scene.ts";
import { assembleTask, renderTask, type AssembledFilm, type RenderedTile } from "./tasks-core.ts";
import type { Tile } from "./render.ts";

/** One tile of one frame. The scene is built once per slot. */
export const renderTileTask = defineTask({
  name: "render-tile",
  retry: { attempts: 2 },
  setup: () => prepareScene(),
  run: (tile: Tile, { setup: scene }): RenderedTile => renderTask(scene, tile),
});

/** Combines all tiles into one film. The cluster passes it the map's outputs as its input. */
export const assembleFilm = defineTask({
  name: "assemble-film",
  run: ({ tiles }: { tiles: RenderedTile[] }): Promise<AssembledFilm> => assembleTask(tiles),
});
