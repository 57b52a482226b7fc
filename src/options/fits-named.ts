// Refuses the options that only a job with its own code can have.

import { checkCache } from "../protocol/compute/cache.ts";
import { SkeinError } from "../protocol/errors.ts";

/** For the definition or the options of a named task. @throws SkeinError `invalid` */
export function checkFitsNamed({
  environment,
  cache,
}: {
  readonly environment?: unknown;
  readonly cache?: unknown;
}): void {
  checkCache({ cache, code: { kind: "app" } });
  if (environment === undefined) return;
  const message =
    "A named task cannot have an environment, because it runs in its app's own installation.";
  throw new SkeinError("invalid", message, {
    hint: "Install its dependencies with the app, or have it submit a command that uses the environment.",
  });
}
