// Finds the master and the token of a hosted worker with the option `data`. Both come from a launcher, and may change
// whenever the master restarts.

import { delay, unlessAborted } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import { backoffMs } from "../../lib/backoff.ts";
import { systemClock } from "../../lib/clock.ts";
import { packageAround } from "../../locations/project-data.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { ClusterFinder, FinderHost } from "./cluster-finder.ts";
import { CodeWatch } from "./code-watch.ts";
import { dataWarnings } from "./data-warnings.ts";
import { absolutePath, ensureMaster, realPath } from "./local-master.ts";
import { checkOneSource } from "./options.ts";
import { announce, chooseStateData, type StateData } from "./state-data.ts";
import type { ClusterAccess } from "./thread-wire.ts";
import type { HostedWorkerOptions } from "./types.ts";

type FinderOptions = HostedWorkerOptions & { readonly data: string | true };

const launchBackoff = { firstMs: 200, maxMs: 5_000 };
/** The backoff begins again once no launch was needed for this long. */
const steadyMs = 10_000;

export class LocalFinder implements ClusterFinder {
  readonly source = "data";
  /** The absolute path of the folder, or with `data: true` of the project. */
  readonly name: string;
  readonly #o: FinderOptions;
  readonly #host: FinderHost;
  /** The result of the last launch that has succeeded. */
  #last: { readonly dataDir: string; readonly token: string } | undefined;
  #state: StateData | undefined;
  #isPending = false;
  #warnings: readonly (string | undefined)[] = [];
  #known: ClusterAccess | undefined;
  #launching: Promise<ClusterAccess> | undefined;
  #launches = 0;
  #launchedAt = -Infinity;

  constructor(options: FinderOptions, host: FinderHost) {
    this.#o = options;
    this.#host = host;
    // Otherwise a restart of the master after `process.chdir` would create a second, empty folder.
    const { data } = options;
    this.name = absolutePath(data === true ? (packageAround(undefined) ?? ".") : data);
  }

  async find(): Promise<ClusterAccess> {
    if (this.#o.data === true) this.#state ??= chooseStateData(this.name);
    return (
      this.#known ?? this.#launchOnce(this.#last?.dataDir ?? this.#state?.dataDir ?? this.name)
    );
  }

  async reach(): Promise<ClusterAccess> {
    for (;;) {
      try {
        return await unlessAborted(this.find(), this.#host.closing);
      } catch (error) {
        if (!(error instanceof SkeinError) || error.code !== "unreachable") throw error;
        this.#host.warn(error.message, error);
      }
    }
  }

  relocate(failed: ClusterAccess): Promise<ClusterAccess | undefined> {
    this.lost(failed);
    return this.find().catch((thrown: unknown) => {
      const error = asError(thrown);
      this.#host.warn(error.message, error);
      return undefined;
    });
  }

  /** Makes the next `find` run the launcher, unless that has found another address since. */
  lost({ masters: [url] }: ClusterAccess): void {
    if (this.#known?.masters[0] === url) this.#known = undefined;
  }

  explain(error: SkeinError, access: ClusterAccess): SkeinError {
    if (error.code !== "unreachable" && error.code !== "unauthorized") return error;
    this.lost(access);
    // Another master may have taken the port, so the call is retried either way.
    const hint = "Check the master's log in the data directory.";
    return new SkeinError("unreachable", error.message, { cause: error, hint });
  }

  #launchOnce(dataDir: string): Promise<ClusterAccess> {
    return (this.#launching ??= this.#launch(dataDir).finally(() => (this.#launching = undefined)));
  }

  async #launch(dataDir: string): Promise<ClusterAccess> {
    // The application may have loaded an env file since it created the worker.
    if (this.#launchedAt === -Infinity) checkOneSource(this.#o);
    if (systemClock.now() - this.#launchedAt > steadyMs) this.#launches = 0;
    if (this.#launches++ > 0) await delay(backoffMs(this.#launches - 2, launchBackoff));
    try {
      const last = this.#last;
      const options = { dataDir, app: this.#o.app, token: last?.token };
      const { url, token, outdated, ignored } = await ensureMaster(options);
      // A deploy may delete or redirect a link in the path, and the jobs would then be left behind.
      this.#last = { dataDir: realPath(dataDir), token };
      this.#isPending = outdated !== undefined;
      if (!last) this.#watch(this.#last.dataDir);
      if (this.#state) announce(this.#state);
      const aboutLocation = last
        ? []
        : [...dataWarnings(this.#last.dataDir), ...(this.#state?.warnings ?? [])];
      this.#warn([outdated, ignored, ...aboutLocation]);
      const { origin } = new URL(url);
      // A new object would make the producer open new connections.
      if (this.#known?.masters[0] === origin && this.#known.token === token) return this.#known;
      return (this.#known = { masters: [origin], token });
    } finally {
      this.#launchedAt = systemClock.now();
    }
  }

  #watch(dataDir: string): void {
    const { closing } = this.#host;
    if (closing.aborted) return;
    const launch = () =>
      this.#launchOnce(dataDir).catch((error: unknown) => {
        this.#isPending = true;
        this.#warn([asError(error).message]);
      });
    const watch = new CodeWatch({ dataDir, launch, isPending: () => this.#isPending });
    closing.addEventListener("abort", () => watch.stop(), { once: true });
  }

  /** A retry does not repeat the warnings of the launch before it. */
  #warn(warnings: readonly (string | undefined)[]): void {
    for (const text of warnings) if (text && !this.#warnings.includes(text)) this.#host.warn(text);
    this.#warnings = warnings;
  }
}
