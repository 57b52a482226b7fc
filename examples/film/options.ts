/** The demo's command-line options. */
import { parseArgs } from "node:util";
import { REFERENCE_FRAMES_MAX, REFERENCE_SIZE } from "./reference.ts";
import { DEFAULT_FILM, type FilmSettings } from "./tasks-core.ts";

export interface DemoOptions {
  readonly film: FilmSettings;
  readonly workers: number;
  readonly masters: number;
  readonly killLeader: boolean;
  /** Keep the cluster's data directory, to look at it afterwards. */
  readonly keep: boolean;
  readonly output: string;
  readonly onHosts: boolean;
  /** A running cluster to render on. Nothing is killed there. */
  readonly url: string | undefined;
}

export const usage = `npm run demo -- [--frames ${DEFAULT_FILM.frames}] [--size ${DEFAULT_FILM.size}] [--workers 2] [--masters 1 [--kill-leader]]
                    [--samples ${DEFAULT_FILM.samples}] [--output out/film.gif] [--keep] [--hosts 3 | --url ADDRESS]

Renders a turntable film of a scanned bunny on a local cluster, and kills a worker partway through.
  --frames N    frames in the film, 2 to ${REFERENCE_FRAMES_MAX}
  --size N      width and height in pixels, ${REFERENCE_SIZE} to 1024
  --samples N   light paths per pixel, 4 to 1024; more take longer and leave less grain
  --workers N   worker processes, 2 to 16 (one of them is killed)
  --masters N   master processes, 1 to 7: one leader, and the rest standbys
  --kill-leader also kill the leader, some time after the worker
  --hosts 3     render on three hosts in network namespaces, and cut one off (needs root)
  --url ADDRESS render on a cluster of your own, and kill nothing
  --output F    output file
  --keep        keep the cluster's data directory`;

export function parseOptions(args: readonly string[]): DemoOptions | "help" {
  const { values } = parseArgs({
    args: [...args],
    options: {
      frames: { type: "string", default: String(DEFAULT_FILM.frames) },
      size: { type: "string", default: String(DEFAULT_FILM.size) },
      samples: { type: "string", default: String(DEFAULT_FILM.samples) },
      workers: { type: "string", default: "2" },
      masters: { type: "string" },
      "kill-leader": { type: "boolean", default: false },
      output: { type: "string", default: "out/film.gif" },
      keep: { type: "boolean", default: false },
      hosts: { type: "string" },
      url: { type: "string" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) return "help";
  if (values.hosts !== undefined && values.hosts !== "3") {
    throw new RangeError(`--hosts must be 3, the number of etcd members, not "${values.hosts}"`);
  }
  const clusterFlags = args.filter((arg) => /^--(hosts|url|workers|masters|kill-|keep)/.test(arg));
  if ((values.hosts ?? values.url) !== undefined && clusterFlags.length > 1) {
    throw new RangeError(`${clusterFlags.join(" and ")} describe different clusters: choose one`);
  }
  const killLeader = values["kill-leader"];
  const masters = whole("--masters", values.masters ?? (killLeader ? "3" : "1"), 1, 7);
  if (killLeader && masters < 2) {
    throw new RangeError(
      "--kill-leader needs --masters 2 or more, so that a standby can take over",
    );
  }
  return {
    film: {
      ...DEFAULT_FILM,
      frames: whole("--frames", values.frames, 2, REFERENCE_FRAMES_MAX),
      size: whole("--size", values.size, REFERENCE_SIZE, 1024),
      samples: whole("--samples", values.samples, 4, 1024),
    },
    masters,
    killLeader,
    workers: whole("--workers", values.workers, 2, 16),
    keep: values.keep,
    onHosts: values.hosts !== undefined,
    url: values.url,
    output: values.output,
  };
}

function whole(name: string, text: string, least: number, most: number): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw new RangeError(`${name} must be an integer from ${least} to ${most}, not "${text}"`);
}
