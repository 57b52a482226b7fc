// Reads a journal's URL and its certificate files again for each login, so that rotated credentials need no restart.
//
// Only credentials may change. A running master never follows the URL to another journal, and never accepts weaker
// protection, which a half-written URL without its parameters would otherwise give it.

import type { EngineWarning } from "./journal.ts";

/** The file that a journal's URL came from. */
export interface UrlSource {
  /** Names the file in messages. */
  readonly name: string;
  read(): string;
  /** Called when the server has accepted the credentials of a changed URL. */
  accepted(url: string): void;
}

export interface Login<Config> {
  readonly url: string;
  readonly config: Config;
}

interface LoginOptions<Config> {
  readonly url: string;
  readonly source?: UrlSource | undefined;
  /** Also reads the files that the URL names. */
  readonly parse: (url: string) => Config;
  /** Describes a change that needs a restart, as in "names another database". */
  readonly changeOf: (first: Config, next: Config) => string | undefined;
}

export class Logins<Config> {
  readonly first: Login<Config>;
  readonly #options: LoginOptions<Config>;
  #usable: Login<Config>;
  #acceptedUrl: string;
  #problem: Pick<EngineWarning, "text" | "todo"> | undefined;

  /** Throws if the URL is not valid. */
  constructor(options: LoginOptions<Config>) {
    const { url, parse } = options;
    this.#options = options;
    this.first = this.#usable = { url, config: parse(url) };
    this.#acceptedUrl = url;
  }

  /** Returns what the files hold now, or the last usable login if they are unusable. */
  read(): Login<Config> {
    const { source, url: given, parse, changeOf } = this.#options;
    const kept = "so this master keeps its previous connection settings.";
    try {
      const url = source?.read() ?? given;
      const config = parse(url);
      const change = changeOf(this.first.config, config);
      if (change === undefined) [this.#usable, this.#problem] = [{ url, config }, undefined];
      else {
        const text = `The URL in ${source?.name ?? "use"} now ${change}, ${kept}`;
        this.#problem = { text, todo: "Correct the URL, or restart the masters to apply it." };
      }
    } catch {
      // The error is not quoted, because in a half-written URL any part may belong to the password.
      const what = source ? `${source.name} or a certificate file` : "A certificate file";
      const text = `${what} of the journal is unreadable, empty or malformed, ${kept}`;
      this.#problem = { text, todo: "Repair the file before a master restarts." };
    }
    return this.#usable;
  }

  accepted({ url }: Login<Config>): void {
    if (url === this.#acceptedUrl) return;
    this.#acceptedUrl = url;
    this.#options.source?.accepted(url);
  }

  /** Reads the files again only while they have a problem, to detect when it is fixed. */
  warnings(): EngineWarning[] {
    if (this.#problem) this.read();
    return this.#problem ? [{ kind: "credentials", ...this.#problem }] : [];
  }

  /** Says how corrected credentials reach this master. */
  get advice(): string {
    const { source } = this.#options;
    if (this.#problem) return `${this.#problem.text} ${this.#problem.todo}`;
    return source
      ? `The masters read ${source.name} again for each login.`
      : "A changed URL needs a restart of the masters, unless it is in SKEIN_JOURNAL_FILE or DATABASE_URL_FILE.";
  }
}
