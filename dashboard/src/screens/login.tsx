// The login screen. It redeems the one-time code in the URL fragment, explains how to get one, and takes a
// token instead if the cluster has tokens for people.

import { useQuery } from "@tanstack/react-query";
import { useEffect, useState, type ReactNode } from "react";
import { logIn, logInWithToken, reopen, takesTokens } from "../api/session.ts";
import { LiveAddress } from "../ui/live-address.tsx";
import { Command, messageOf } from "../ui/parts.tsx";
import { Prose } from "../ui/prose.tsx";

export function Login() {
  const [failure, setFailure] = useState<string>();
  useEffect(() => {
    const enter = () => {
      const code = location.hash.slice(1);
      // Remove the code from the URL and the history first.
      history.replaceState(null, "", "/login");
      if (code === "") {
        setFailure("This address has no login code.");
        return;
      }
      setFailure(undefined);
      logIn(code).then(
        () => location.replace("/"),
        (error: unknown) => setFailure(messageOf(error)),
      );
    };
    enter();
    // Opening another login URL in this tab changes only the fragment and does not reload the page.
    addEventListener("hashchange", enter);
    return () => removeEventListener("hashchange", enter);
  }, []);
  if (failure === undefined) return <p className="door">Logging in …</p>;
  return <LoginNeeded why={failure} />;
}

export function LoginNeeded(props: {
  readonly why?: string | undefined;
  readonly children?: ReactNode;
}) {
  const { why, children } = props;
  const hasTokens = useQuery({ queryKey: ["takes tokens"], queryFn: takesTokens }).data === true;
  return (
    <main className="door" id="main">
      <h1>Skein</h1>
      <p>
        <Prose
          text={why ?? "This browser is not logged in to this master, or its session has ended."}
        />
      </p>
      {children}
      <LiveAddress />
      <p>On a machine that has {hasTokens ? "joined the cluster" : "the cluster’s token"}, run:</p>
      <p>
        <Command text="skein ui" />
      </p>
      <p className="dim">
        It opens this page with a single-use code that is valid for one minute. No password is
        needed, and the browser never sees the token.
      </p>
      {hasTokens ? <TokenForm /> : null}
    </main>
  );
}

function TokenForm() {
  const [failure, setFailure] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const submit = async (form: HTMLFormElement) => {
    const pasted = new FormData(form).get("token");
    setFailure(undefined);
    setBusy(true);
    try {
      await logInWithToken(typeof pasted === "string" ? pasted : "");
      reopen();
    } catch (error) {
      setFailure(messageOf(error));
      setBusy(false);
    }
  };
  return (
    <form
      method="post"
      onSubmit={(event) => {
        event.preventDefault();
        void submit(event.currentTarget);
      }}
    >
      <label htmlFor="token">Or paste a token:</label>
      <input
        id="token"
        name="token"
        type="password"
        placeholder="skn_…"
        required
        autoComplete="current-password"
        aria-invalid={failure !== undefined}
      />
      <button type="submit" className="primary" disabled={isBusy}>
        Log in
      </button>
      {failure === undefined ? null : (
        <p className="error-note" role="alert">
          <Prose text={failure} />
        </p>
      )}
      <p className="dim">
        An admin can create one with <code>skein token create NAME</code>. This page does not store
        it.
      </p>
    </form>
  );
}
