// One rank of the forecast. It computes a band of rows, and swaps its borders with its two neighbours.

import { once } from "node:events";
import { defineTask, type Gang } from "skein";
import { type Band, ShallowWater } from "./shallow-water.ts";

export interface Plan {
  /** The world has `size` × `size` cells. */
  readonly size: number;
  readonly steps: number;
  readonly saveEvery: number;
  /** Wait after the first save, so that there is time to kill a worker. */
  readonly pause: boolean;
}

export const forecast = defineTask({
  name: "forecast",
  retry: { attempts: 3 },
  async run({ size, steps, saveEvery, pause }: Plan, ctx) {
    const { gang } = ctx;
    const firstRowOf = (rank: number) => Math.floor((rank * size) / gang.size);
    const firstRow = firstRowOf(gang.rank);
    const model = new ShallowWater(size, firstRow, firstRowOf(gang.rank + 1) - firstRow);

    // After a restart, all ranks get the same step: the newest that every one of them has saved.
    const saved = await ctx.lastCheckpoint<Band>();
    if (saved) model.band = saved.value;
    const began = performance.now();
    for (let step = (saved?.step ?? 0) + 1; step <= steps; step++) {
      await swapBorders(gang, size, [model.band.h, model.band.u, model.band.v]);
      model.moveAir();
      await swapBorders(gang, size, [model.band.h]);
      model.turnWind();
      ctx.progress((100 * step) / steps);
      if (step % saveEvery !== 0 || step === steps) continue;
      await ctx.checkpoint(step, model.band);
      // Only a rank's last two saves are kept, so none may get further ahead.
      await gang.barrier();
      if (pause && !saved) await waitForKill(step, ctx.signal);
    }
    const own = (field: Float64Array) => field.slice(size, -size);
    const { h, u, v } = model.band;
    const ms = performance.now() - began;
    return { h: own(h), u: own(u), v: own(v), fromStep: saved?.step ?? 0, ms };
  },
});

/**
 * The ranks form a ring. With two ranks both neighbours are the same, and a single rank is its own neighbour.
 * That needs no special case, because messages between two ranks stay in order.
 */
async function swapBorders(gang: Gang, size: number, fields: Float64Array[]): Promise<void> {
  const north = (gang.rank + 1) % gang.size;
  const south = (gang.rank + gang.size - 1) % gang.size;
  const rowsAt = (start: (field: Float64Array) => number) => {
    const rows = new Float64Array(fields.length * size);
    fields.forEach((field, i) =>
      rows.set(field.subarray(start(field), start(field) + size), i * size),
    );
    return rows;
  };
  await Promise.all([
    gang.send(
      north,
      rowsAt((field) => field.length - 2 * size),
    ),
    gang.send(
      south,
      rowsAt(() => size),
    ),
  ]);
  const fromSouth = new Float64Array((await gang.receive(south)).buffer);
  const fromNorth = new Float64Array((await gang.receive(north)).buffer);
  for (const [i, field] of fields.entries()) {
    field.set(fromSouth.subarray(i * size, (i + 1) * size), 0);
    field.set(fromNorth.subarray(i * size, (i + 1) * size), field.length - size);
  }
}

async function waitForKill(step: number, signal: AbortSignal): Promise<never> {
  console.log(`Checkpoint ${step} is saved. Kill one of this gang's workers now.`);
  if (!signal.aborted) await once(signal, "abort");
  throw signal.reason;
}
