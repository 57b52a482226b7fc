// The browser's session: a cookie that scripts cannot read, and a page key that only this origin can read.
// See src/master/api/http/login.ts.

import { loginPath, tunnelKeyPrefix } from "../../../src/protocol/access/browser-session.ts";
import type { WhoamiView } from "../../../src/protocol/access/token-views.ts";
import { parseToken } from "../../../src/protocol/access/token.ts";
import { isSuccess, refusalIn, type Head } from "../../../src/protocol/responses.ts";

const keyName = "skein-page-key";
const resendsMax = 30;
const resendMsMax = 200;

/** The key of the session that this tab is logging out. */
let forgottenKey: string | undefined;

export function pageKey(): string | undefined {
  return forgottenKey ?? localStorage.getItem(keyName) ?? undefined;
}

/** Whether `skein ui` holds the session. */
export function isTunnelled(): boolean {
  return pageKey()?.startsWith(tunnelKeyPrefix) === true;
}

/** Redeems a one-time code. Throws the master's message if the code is invalid. */
export async function logIn(code: string): Promise<void> {
  const headers = { "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify({ code }) };
  localStorage.setItem(keyName, await keyIn(await send(loginPath, request)));
}

/** The routes of a login precede the auth check, so their responses have no Skein-Index, and only the key identifies them. */
export async function keyIn(answer: Response): Promise<string> {
  const { key }: { key?: unknown } = Object(
    await answer
      .clone()
      .json()
      .catch(() => undefined),
  );
  if (answer.ok && typeof key === "string") return key;
  throw await failureIn(answer);
}

/** Exchanges a token for a code, as `skein ui` does, and redeems that. The token is not stored. */
export async function logInWithToken(pasted: string): Promise<void> {
  // People paste the whole line that a command has printed.
  const token = /(?:^|[\s=])(skn_[\w-]+)/.exec(pasted)?.[1] ?? pasted.trim();
  if (!/^[!-~]+$/.test(token)) throw new Error("Invalid token. A token begins with skn_.");
  await checkMayCrossProxy(token);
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

/** The master would refuse such a token too, but only after the proxy has read it. */
async function checkMayCrossProxy(token: string): Promise<void> {
  const parts = parseToken(token);
  if (parts && parts.pin === undefined) return;
  const answer = await send("/login", { method: "HEAD", cache: "no-store" });
  if (!answer.headers.has("skein-login")) throw await failureIn(answer);
  if (!answer.headers.has("skein-proxied")) return;
  throw new Error(
    `A proxy could read this token, so it was not sent. Use one from “skein token create NAME --via ${location.origin}”.`,
  );
}

/** Whether the cluster has tokens for people, and this page's connection is safe for one. */
export async function takesTokens(): Promise<boolean> {
  if (!isSecureContext) return false;
  const answer = await fetch("/login", { method: "HEAD", cache: "no-store" });
  return answer.headers.get("skein-login") === "token";
}

/** A router may choose a standby that cannot reach the leader, which then asks for a resend. */
async function send(path: string, request: RequestInit): Promise<Response> {
  for (let resends = 0; ; resends++) {
    const answer = await fetch(path, { ...request, redirect: "manual" }).catch((cause: unknown) => {
      throw new Error(`${location.host} is not responding. Try again in a moment.`, { cause });
    });
    if (!answer.headers.has("skein-resend") || resends === resendsMax) return answer;
    await new Promise((resolve) => setTimeout(resolve, Math.random() * resendMsMax));
  }
}

async function ask<Answer>(path: string, request: RequestInit): Promise<Answer> {
  const answer = await send(path, request);
  if (isSuccess(headOf(answer))) return answer.json();
  throw await failureIn(answer);
}

async function failureIn(answer: Response): Promise<Error> {
  try {
    return refusalIn(headOf(answer), await answer.text());
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    return new Error(`${location.host} did not respond: ${why}`, { cause });
  }
}

function headOf({ status, headers }: Response): Head {
  return { status, header: (name) => headers.get(name) };
}

/** Loads the page again after a login, at the screen that the user wanted. */
export function reopen(): void {
  if (location.pathname === "/login") location.replace("/");
  else location.reload();
}

/** Calls the listener when another tab logs in or out. All tabs share one session. */
export function onSessionChange(listener: (isLoggedIn: boolean) => void): void {
  addEventListener("storage", ({ key, newValue }) => {
    if (key === keyName) listener(newValue !== null);
  });
}

/** The first half of a logout, which needs no master. The cookie opens nothing without the key. */
export function forgetSession(): void {
  forgottenKey = pageKey();
  localStorage.removeItem(keyName);
}
