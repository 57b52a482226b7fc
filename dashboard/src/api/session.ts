// The browser's session: a cookie that scripts cannot read, and a page key that only this origin can read.
// See src/master/api/http/login.ts.

import type { WhoamiView } from "../../../src/protocol/access/token-views.ts";

const keyName = "skein-page-key";

export function pageKey(): string | undefined {
  return localStorage.getItem(keyName) ?? undefined;
}

/** Redeems a one-time code. Throws the master's message if the code is invalid. */
export async function logIn(code: string): Promise<void> {
  const headers = { "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify({ code }) };
  localStorage.setItem(keyName, (await ask<{ key: string }>("/v1/login", request)).key);
}

/** Exchanges a token for a code, as `skein ui` does, and redeems that. The token is not stored. */
export async function logInWithToken(pasted: string): Promise<void> {
  // People paste the whole line that a command has printed.
  const token = /(?:^|[\s=])(skn_[\w-]+)/.exec(pasted)?.[1] ?? pasted.trim();
  if (!/^[!-~]+$/.test(token)) throw new Error("Invalid token. A token begins with skn_.");
  const headers = { authorization: `Bearer ${token}` };
  const { name, role, invitation } = await ask<WhoamiView>("/v1/whoami", { headers });
  const instead = "Ask an admin for a token of your own.";
  if (invitation)
    throw new Error(`This is an invitation, which only “skein join” can use. ${instead}`);
  if (role === "worker")
    throw new Error(`This token belongs to worker ${name} and cannot read jobs. ${instead}`);
  if (role === "app")
    throw new Error(`This token is limited to one app and cannot open the dashboard. ${instead}`);
  const { code } = await ask<{ code: string }>("/v1/login-codes", { method: "POST", headers });
  await logIn(code);
}

/** Whether the cluster has tokens for people, and this page's connection is safe for one. */
export async function takesTokens(): Promise<boolean> {
  if (!isSecureContext) return false;
  const answer = await fetch("/login", { method: "HEAD", cache: "no-store" });
  return answer.headers.get("skein-login") === "token";
}

async function ask<Answer>(path: string, request: RequestInit): Promise<Answer> {
  const answer = await fetch(path, request).catch((cause: unknown) => {
    throw new Error(`${location.host} is not responding. Try again in a moment.`, { cause });
  });
  // A proxy's error page is not JSON.
  const said = (await answer.json().catch(() => null)) as (Answer & { detail?: string }) | null;
  if (answer.ok && said) return said;
  throw new Error(said?.detail ?? `The master responded with status ${answer.status}.`);
}

/** Loads the page again after a login, at the screen that the user wanted. */
export function reopen(): void {
  if (location.pathname === "/login") location.replace("/");
  else location.reload();
}

/** Calls the listener when another tab logs in. All tabs share one session. */
export function onLogin(listener: () => void): void {
  addEventListener("storage", ({ key, newValue }) => {
    if (key === keyName && newValue !== null) listener();
  });
}

export async function logOut(): Promise<void> {
  localStorage.removeItem(keyName);
  // This page's master may be dead. Its cookie then stays, but opens nothing without the key.
  await fetch("/v1/logout", { method: "POST", signal: AbortSignal.timeout(3_000) }).catch(() => {});
}
