// Finds the image of a data set that is most like a given one. The images are 8-bit binary PGM files.
import { readdirSync, readFileSync } from "node:fs";
import { defineTask, type StoredFile } from "skein";

export const nearest = defineTask({
  name: "nearest",
  run: async ({ images, name }: { images: StoredFile; name: string }) => {
    // A worker fetches and unpacks the folder once, however many tasks it runs.
    const folder = await images.path();
    const wanted = readFileSync(`${folder}/${name}`);
    let best = { name: "", distance: Infinity };
    for (const other of readdirSync(folder).filter((one) => one !== name)) {
      const distance = distanceOf(wanted, readFileSync(`${folder}/${other}`));
      if (distance < best.distance) best = { name: other, distance };
    }
    return best;
  },
});

/** The mean difference of the pixels. Images of one size have the same header, so it adds nothing. */
function distanceOf(a: Uint8Array, b: Uint8Array): number {
  if (a.length !== b.length) return Infinity;
  let sum = 0;
  for (let i = 0; i < a.length; i++) sum += Math.abs((a[i] ?? 0) - (b[i] ?? 0));
  return sum / a.length;
}
