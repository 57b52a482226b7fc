/** Decides whether what a soak has sampled is flat. */
import { percentile } from "../../../bench/lib/statistics.ts";

export type Unit = "MiB of memory" | "handles" | "files" | "MiB on disk";

/** Figures by unit, for each process or folder. */
export type Sample = Readonly<Record<string, Partial<Record<Unit, number>>>>;

/** Growth up to a tenth and this much is noise: a heap that is resized, a connection, or a segment. */
const slack: Readonly<Record<Unit, number>> = {
  "MiB of memory": 16,
  handles: 16,
  files: 8,
  "MiB on disk": 8,
};

export const samplesLeast = 12;

/**
 * Names all that grew. Collections, trims and restarts make the figures rise and fall, so the low ones of the last
 * third are compared with the high ones of the first.
 */
export function growthOf(samples: readonly Sample[]): string[] {
  const third = Math.floor(samples.length / 3);
  return Object.entries(samples[0] ?? {}).flatMap(([name, figures]) =>
    // The keys of `figures` are units.
    (Object.keys(figures) as Unit[]).flatMap((unit) => {
      const series = samples.map((sample) => sample[name]?.[unit] ?? 0);
      const early = percentile(series.slice(0, third), 0.75);
      const late = percentile(series.slice(-third), 0.25);
      const grew = `${name} grew from ${Math.round(early)} to ${Math.round(late)} ${unit}`;
      return late > early * 1.1 + slack[unit] ? [grew] : [];
    }),
  );
}
