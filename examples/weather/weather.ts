// Forecasts the weather on a gang, and checks every bit against one rank: `npx tsx examples/weather/weather.ts`
// With --pause, the gang waits after its first save until you kill one of its workers.
import { parseArgs } from "node:util";
import { connect } from "skein";
import { stepSeconds } from "./shallow-water.ts";
import { forecast, type Plan } from "./tasks.ts";

const { values } = parseArgs({
  options: {
    ranks: { type: "string", default: "2" },
    size: { type: "string", default: "256" },
    steps: { type: "string", default: "800" },
    pause: { type: "boolean", default: false },
  },
});
const [ranks, size, steps] = [Number(values.ranks), Number(values.size), Number(values.steps)];
if (![ranks, size, steps].every(Number.isInteger) || ranks < 2 || size < ranks || steps < 2) {
  console.error(
    "Expected integers: at least 2 ranks and steps, and a size no smaller than the number of ranks.",
  );
  process.exit(2);
}
const plan: Plan = { size, steps, saveEvery: Math.ceil(steps / 4), pause: values.pause };

await using skein = await connect();
const job = await skein.map(forecast, Array<Plan>(ranks).fill(plan), { gang: true });
console.log(`Job ${job.id} runs ${steps} steps of ${size} × ${size} cells on ${ranks} ranks.`);
if (plan.pause) console.log(`\`skein logs ${job.id} -f\` shows when to kill a worker.`);
const bands = await job.results();
const alone = await skein.run(forecast, { ...plan, pause: false });

console.log(
  `\nHighs (+) and lows (-) after ${Math.round((steps * stepSeconds(size)) / 3_600)} hours:`,
);
console.log(weatherMap(Float64Array.from(bands.flatMap(({ h }) => [...h]))));
const { fromStep, ms } = bands[0] ?? alone;
const how = fromStep > 0 ? `resumed from checkpoint ${fromStep} and took` : "took";
console.log(`The gang ${how} ${Math.round(ms)} ms. One rank took ${Math.round(alone.ms)} ms.`);

const bytesOf = (field: Float64Array) =>
  Buffer.from(field.buffer, field.byteOffset, field.byteLength);
const isEqual = (["h", "u", "v"] as const).every(
  (name) =>
    alone[name].every(Number.isFinite) &&
    Buffer.concat(bands.map((band) => bytesOf(band[name]))).equals(bytesOf(alone[name])),
);
console.log(isEqual ? "The results are bit-for-bit identical." : "The results differ.");
if (!isEqual) process.exitCode = 1;

/** Draws the heights with north at the top. */
function weatherMap(heights: Float64Array): string {
  const [columns, lines, shades] = [64, 24, "=--.   ,++#"];
  const mean = heights.reduce((sum, height) => sum + height) / heights.length;
  const shadeAt = (line: number, column: number) => {
    const y = Math.floor(((lines - 1 - line) * size) / lines);
    const height = heights[y * size + Math.floor((column * size) / columns)] ?? mean;
    return shades[5 + Math.max(-5, Math.min(5, Math.round((height - mean) / 8)))];
  };
  const lineAt = (line: number) => Array.from({ length: columns }, (_, x) => shadeAt(line, x));
  return Array.from({ length: lines }, (_, line) => `|${lineAt(line).join("")}|`).join("\n");
}
