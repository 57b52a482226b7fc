// The browser's session: a cookie that scripts cannot read, and a page key that only this origin can read.
// See src/master/api/http/login.ts.

const keyName = "skein-page-key";

export function pageKey(): string | undefined {
  return localStorage.getItem(keyName) ?? undefined;
}

/** Redeems a one-time code. Throws the master's message if the code is invalid. */
export async function logIn(code: string): Promise<void> {
  const answer = await fetch("/v1/login", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ code }),
  });
  const said = (await answer.json()) as { key?: string; detail?: string };
  if (!answer.ok || said.key === undefined) {
    throw new Error(said.detail ?? `The master answered ${answer.status}.`);
  }
  localStorage.setItem(keyName, said.key);
}

/** Calls the listener when another tab logs in. All tabs share one session. */
export function onLogin(listener: () => void): void {
  addEventListener("storage", ({ key, newValue }) => {
    if (key === keyName && newValue !== null) listener();
  });
}

export async function logOut(): Promise<void> {
  await fetch("/v1/logout", { method: "POST" });
  localStorage.removeItem(keyName);
}
