// Sample tasks for dashboard screenshots. They take time, print and fail like real ones. Their behavior
// depends only on the input, so screenshots are comparable across runs.

import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

interface Frame {
  readonly frame: number;
  readonly shot: string;
}

/** Hashes a number to a value between 0 and 1. */
function unevenness(n: number): number {
  return ((n * 2_654_435_761) % 4_294_967_296) / 4_294_967_296;
}

export const renderFrame = defineTask({
  name: "render-frame",
  retry: { attempts: 2, backoff: "2s" },
  run: async ({ frame, shot }: Frame, ctx) => {
    const samples = 64;
    ctx.log.info("scene loaded", { shot, frame, triangles: 69_451 + frame });
    const isSlow = frame % 61 === 17;
    const ms = (isSlow ? 5_000 : 500) + 900 * unevenness(frame);
    for (let done = 0; done < 4; done++) {
      ctx.progress((100 * done) / 4, `${(samples * done) / 4} of ${samples} samples`);
      await sleep(ms / 4, undefined, { signal: ctx.signal });
    }
    if (frame % 23 === 7) throw new Error(`texture rust_${frame % 3}.exr is missing`);
    if (frame % 31 === 5 && ctx.attempt === 1) throw new Error("out of texture memory: 2,048 MiB");
    console.log(`frame ${frame}: ${samples} samples in ${(ms / 1_000).toFixed(2)} s`);
    return { frame, noise: Number((0.01 + 0.02 * unevenness(frame + 7)).toFixed(4)) };
  },
});

export const checkNoise = defineTask({
  name: "check-noise",
  run: async (frame: { readonly noise: number }) => {
    await sleep(150 + frame.noise * 2_000);
    return frame.noise < 0.025;
  },
});

export const encodeShot = defineTask({
  name: "encode-shot",
  run: async ({ frames }: { readonly frames: readonly unknown[] }) => {
    await sleep(4_000);
    return { frames: frames.length, codec: "av1" };
  },
});

export const simulateCloth = defineTask({
  name: "simulate-cloth",
  run: async (step: number, ctx) => {
    ctx.progress(50);
    await sleep(200 + 500 * unevenness(step));
    return step;
  },
});

export const denoise = defineTask({
  name: "denoise",
  needs: { gpu: 1, memory: "4GiB" },
  run: async (frame: number) => frame,
});

export const mailArtist = defineTask({
  name: "mail-artist",
  retry: { attempts: 1 },
  run: ({ frame, shot }: Frame) => {
    console.log(`telling the artist of shot ${shot}`);
    if (frame % 40 === 7) throw new Error(`mailbox ${frame} is full`);
    if (frame % 90 === 11) throw new TypeError("the artist has no address");
    return { sent: true };
  },
});
