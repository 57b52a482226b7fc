// Ends the session on every master, after this browser has forgotten it, and says whether that has worked.

import { useQuery } from "@tanstack/react-query";
import { logoutPath } from "../../../src/protocol/access/browser-session.ts";
import { client } from "../api/client.ts";
import { isTunnelled } from "../api/session.ts";
import { Prose } from "../ui/prose.tsx";
import { LoginNeeded } from "./login.tsx";

/** Long enough for an election. */
const retryMs = 15_000;

export function Logout() {
  const { error, isFetching, refetch } = useQuery({
    queryKey: ["logout"],
    queryFn: () => client.request({ method: "POST", path: logoutPath }, { retryMs }),
    staleTime: Infinity,
  });
  if (isFetching) {
    return (
      <main className="door" id="main">
        <h1>Skein</h1>
        <p role="status">Logging out …</p>
      </main>
    );
  }
  if (!error) return <LoginNeeded why="You have logged out, and the session has ended." />;
  const until = isTunnelled() ? "`skein ui` stops" : "it expires or its token is revoked";
  return (
    <LoginNeeded why="This browser has forgotten its session.">
      <p className="error-note" role="alert">
        <b>The cluster has not confirmed that the session ended.</b>{" "}
        <Prose text={`A copy of it may work until ${until}. ${error.message}`} />
      </p>
      <p>
        <button type="button" onClick={() => void refetch()}>
          Try again
        </button>
      </p>
    </LoginNeeded>
  );
}
