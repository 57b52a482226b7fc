// The login screen. It redeems the one-time code in the URL fragment, or explains how to get one.

import { useEffect, useState } from "react";
import { logIn } from "../api/session.ts";
import { Command, messageOf } from "../ui/parts.tsx";

export function Login() {
  const [trouble, setTrouble] = useState<string>();
  useEffect(() => {
    const enter = () => {
      const code = location.hash.slice(1);
      // Remove the code from the URL and the history first.
      history.replaceState(null, "", "/login");
      if (code === "") {
        setTrouble("This address has no login code.");
        return;
      }
      setTrouble(undefined);
      logIn(code).then(
        () => location.replace("/"),
        (error: unknown) => setTrouble(messageOf(error)),
      );
    };
    enter();
    // Opening another login URL in this tab changes only the fragment and does not reload the page.
    addEventListener("hashchange", enter);
    return () => removeEventListener("hashchange", enter);
  }, []);
  if (trouble === undefined) return <p className="door">Logging in …</p>;
  return <LoginNeeded why={trouble} />;
}

export function LoginNeeded({ why }: { readonly why?: string }) {
  return (
    <main className="door" id="main">
      <h1>Skein</h1>
      <p>{why ?? "This browser is not logged in to this master, or its session has expired."}</p>
      <p>On a machine that has the cluster’s token, run:</p>
      <p>
        <Command text="skein ui" />
      </p>
      <p className="dim">
        It opens this page with a code that is good once, for a minute. No password, and the token
        stays out of the browser.
      </p>
    </main>
  );
}
