// The format of SKEIN_APP_TOKENS: `APP:TOKEN` or `APP:TOKEN:QUEUE+QUEUE`, with commas between the entries. It needs no
// quotes, which some readers of .env files would keep.

import { queuePatternShape, type AppScope } from "../../protocol/access/app-scope.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { limits } from "../../protocol/limits.ts";
import { usageError } from "../text/errors.ts";

export interface AppToken {
  readonly role: "app";
  readonly token: string;
  readonly scope: AppScope;
}

export function formatAppTokens(tokens: readonly AppToken[]): string {
  const entries = tokens.map(({ token, scope: { app, queues } }) =>
    queues.length === 0 ? `${app}:${token}` : `${app}:${token}:${queues.join("+")}`,
  );
  return entries.join();
}

/** @throws SkeinError `usage`. Its message repeats no part of the text, because any part may be a token. */
export function parseAppTokens(text: string | undefined): AppToken[] {
  const seen = new Set<string>();
  return (text?.split(",") ?? []).map((entry, index) => {
    const [, app = "", token = "", queues] =
      /^(.+?):(skn_[\w-]+)(?::(.*))?$/.exec(entry.trim()) ?? [];
    const scope = { app, queues: queues?.split("+") ?? [] };
    const isRepeated = seen.has(token);
    seen.add(token);
    if (!isRepeated && parseToken(token) && isValidScope(scope))
      return { role: "app", token, scope };
    const fault = isRepeated ? "repeats a token" : "is not APP:TOKEN or APP:TOKEN:QUEUE+QUEUE";
    throw usageError(
      `Entry ${index + 1} of SKEIN_APP_TOKENS ${fault}.`,
      "Copy it again from the output of `skein secrets --app NAME`, without quotes.",
    );
  });
}

/** Accepts only app names that need no quoting in a shell. */
export function isValidScope({ app, queues }: AppScope): boolean {
  if (!/^[\w@./:+-]{1,214}$/.test(app) || queues.length > limits.tokenQueuesMax) return false;
  return queues.every((pattern) => queuePatternShape.test(pattern));
}
