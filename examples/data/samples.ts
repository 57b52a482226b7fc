// Writes made-up inputs for the other examples: `npx tsx examples/data/samples.ts samples`
import { hash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";

const [folder = "samples"] = process.argv.slice(2);
mkdirSync(`${folder}/images`, { recursive: true });

// Images n and n + 100 show the same waves, the second one a little brighter.
for (let n = 0; n < 200; n++) {
  const [across = 0, down = 0, shift = 0] = hash("sha256", `${n % 100}`, "buffer");
  const pixels = Uint8Array.from({ length: 256 * 256 }, (_, i) => {
    const angle = ((i % 256) * across + (i >> 8) * down) / 2_000 + shift;
    return (n < 100 ? 120 : 123) + 100 * Math.sin(angle);
  });
  const head = Buffer.from("P5\n256 256\n255\n");
  writeFileSync(`${folder}/images/${n}.pgm`, Buffer.concat([head, pixels]));
}

const cities = ["Accra", "Lima", '"Portland, Oregon"', "Zürich"];
const sales = Array.from({ length: 100_000 }, (_, n) => `${n},${cities[n % 4]},${n % 1_000}\n`);
writeFileSync(`${folder}/sales.csv`, `id,city,cents\n${sales.join("")}`);
