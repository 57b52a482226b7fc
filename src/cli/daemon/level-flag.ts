// Reads --feature-level and its variable, for `skein master`, `skein up` and the launcher.

import { Option } from "commander";
import { levelCaps } from "../../master/installation.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Io } from "../process/io.ts";

export interface LevelFlag {
  readonly featureLevel?: number | undefined;
}

export function featureLevelOption(): Option {
  const help = `hold the feature level, so that an upgrade can be rolled back: ${levelCaps.min} for Skein ${levelCaps.release} (SKEIN_FEATURE_LEVEL)`;
  return new Option("--feature-level <n>", help).argParser((text) =>
    parseLevel(text, "--feature-level"),
  );
}

/** @throws SkeinError `invalid` */
export function featureLevelOf({ featureLevel }: LevelFlag, env: Io["env"]): number | undefined {
  const text = env["SKEIN_FEATURE_LEVEL"];
  return featureLevel ?? (text ? parseLevel(text, "SKEIN_FEATURE_LEVEL") : undefined);
}

function parseLevel(text: string, name: string): number {
  const why = whyInvalid(text.trim());
  if (why === undefined) return Number(text);
  throw new SkeinError("invalid", `${name} is ${JSON.stringify(text)}, but ${why}.`, {
    hint: `Use ${levelCaps.min} to allow a rollback to Skein ${levelCaps.release}, or omit it.`,
  });
}

function whyInvalid(text: string): string | undefined {
  const newest = levelCaps.max;
  if (!/^\d+$/.test(text)) return "a feature level is an integer, not a version or a name";
  if (Number(text) > newest) return `this version of Skein knows no level above ${newest}`;
  if (Number(text) < levelCaps.min)
    return `this version of Skein cannot be rolled back further than level ${levelCaps.min}`;
  return undefined;
}
