// Limits on reading from the API and on authentication.
// ../limits.ts describes the format of the comments.

import { kib, mib } from "./units.ts";

export const apiLimits = {
  // Lists, streams and metrics

  /**
   * Maximum number of queues that `/metrics` reports by name, to limit label cardinality.
   * @reached The rest are aggregated as `other`.
   * @user
   */
  queuesShownMax: 100,
  /**
   * Maximum number of named tasks that `/metrics` reports by name, to limit label cardinality.
   * @reached The rest are aggregated as `other`.
   * @user
   */
  tasksShownMax: 200,
  /**
   * Maximum number of named tasks that have figures in one time bucket of a chart, or whose recent jobs are
   * remembered. This bounds their space in the archive.
   * @reached Further tasks are not counted in that bucket, and the page says so. The recent jobs of the least recently
   * active task are forgotten.
   * @user
   */
  activeTasksMax: 1_000,
  /**
   * Maximum live data buffered per stream reader.
   * @reached A slower reader continues from disk at its own pace.
   */
  readerBytesMax: 1 * mib,
  /**
   * How long a client can go without reading its event stream. A stalled client holds memory.
   * @reached The client is disconnected and can resume from its position.
   */
  viewerStuckMs: 60_000,
  /**
   * Maximum number of concurrent event streams per master. Each push writes to all of them.
   * @reached `overloaded`; retry in 5 s.
   * @user
   */
  viewersMax: 5_000,
  /**
   * Maximum number of individual jobs that one event stream can follow.
   * @reached `bad_request`. Follow `jobs` instead.
   * @user
   */
  viewerJobsMax: 32,
  /**
   * Maximum number of lists, counts, summaries and charts that wait for a master's archive. Results wait behind them.
   * @reached `overloaded`; retry in 1 s.
   */
  searchesMax: 64,
  /**
   * Maximum size of the URL and the headers of a request to a master. The longest filter fits, even if every
   * character is percent-encoded.
   * @reached `bad_request`.
   * @user
   */
  requestHeadBytesMax: 32 * kib,
  /**
   * Maximum body size of a request that carries no inputs, results, events or files.
   * @reached `too_large`.
   * @user
   */
  requestBodyBytesMax: 64 * kib,
  /**
   * Maximum `limit` of a list.
   * @reached `bad_request`. Follow the cursor to the next page.
   * @user
   */
  pageItemsMax: 1_000,
  /**
   * Maximum number of job ids in one request for a retry.
   * @reached `invalid`. Select the jobs with a filter.
   * @user
   */
  retryIdsMax: 1_000,
  /**
   * Maximum length of a list filter. It must fit in a URL, and is evaluated for every row.
   * @reached `bad_request`. Use a shorter filter.
   * @user
   */
  filterCharsMax: 2_000,
  /**
   * Maximum number of terms in a filter, which is evaluated for every row.
   * @reached `bad_request`. Use a shorter filter.
   * @user
   */
  filterTermsMax: 32,
  /**
   * Maximum number of values in one filter term.
   * @reached `bad_request`. Use a shorter filter.
   * @user
   */
  filterValuesMax: 64,

  // Tokens and logins

  /**
   * Lifetime of a login code from `skein ui`. The code is part of a URL and is meant to be used immediately.
   * @reached `unauthorized`. Run `skein ui` again.
   * @user
   */
  loginCodeMs: 60_000,
  /**
   * How long a master waits for the journal when it checks an unfamiliar token. It reads to the end of the journal
   * before it rejects a token as unknown.
   * @reached `stalled`. Clients retry.
   */
  tokenCheckMs: 3_000,
  /**
   * Maximum number of rejected requests that a master logs per minute for each reason, since anyone can trigger one.
   * @reached The next log line reports how many were omitted.
   */
  refusalsLoggedMax: 20,
  /**
   * Maximum number of unused login codes per master.
   * @reached The oldest is discarded.
   */
  loginCodesMax: 64,
  /**
   * Maximum number of tokens and invitations, including expired and revoked ones. Every master holds them in memory.
   * @reached A token that has long been invalid is removed. If there is none, the new token is rejected with
   * `conflict`.
   * @user
   */
  tokensMax: 20_000,
  /**
   * Number of entries in the token table that workers cannot use, so that a leaked worker invitation cannot prevent
   * an admin from creating tokens.
   * @reached Workers cannot create more tokens.
   */
  tokensReserved: 1_000,
  /**
   * Maximum number of queue patterns in a token with the role `app`.
   * @reached `invalid`.
   * @user
   */
  tokenQueuesMax: 100,
  /**
   * Minimum time that an expired or revoked token is remembered. It then stays until its entry is needed. No request
   * is retried for this long, so a retry cannot revive the token.
   * @reached The token can be removed from a full table, once its invitation is also invalid.
   */
  endedTokenMs: 24 * 3_600_000,
  /**
   * Lifetime of the token that commands derive with `--database`, counted from the start of the hour in which it was
   * derived. They share it for the first half of that time.
   * @reached A running command derives the next one. A browser has to log in again.
   * @user
   */
  derivedTokenMs: 12 * 3_600_000,
  /**
   * Default lifetime of an invitation. It is short because invitations end up in chat logs and shell histories.
   * @reached The invitation is rejected with `unauthorized`. Set a different lifetime with `--for`.
   * @user
   */
  invitationMs: 3_600_000,
  /**
   * Lifetime of a browser session. It cannot be extended, so a wall display must log in once a week.
   * @reached `unauthorized`. Run `skein ui` again.
   * @user
   */
  loginMs: 7 * 24 * 3_600_000,
  /**
   * Maximum number of browser sessions that were logged out and have not expired yet. Every master holds them in memory.
   * @reached The oldest is forgotten, and all sessions that began before it end.
   */
  endedSessionsMax: 5_000,
} as const;
