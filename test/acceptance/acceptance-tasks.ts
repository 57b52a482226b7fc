import { defineTask } from "skein";

/** Always fails on one worker, and fails for one input in a hundred on the others. */
export const shade = defineTask({
  name: "shade",
  run: (frame: number, ctx) => {
    if (ctx.worker === "w3") throw new Error("the graphics driver does not answer");
    if (frame % 100 === 7) throw new Error(`frame ${frame} has no camera`);
    return frame;
  },
});
