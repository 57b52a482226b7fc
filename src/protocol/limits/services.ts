// Limits on services, their replicas, and the gateways in front of them.
// ../limits.ts describes the format of the comments.

import { kib, mib } from "./units.ts";

export const serviceLimits = {
  // Services

  /**
   * Maximum number of services per cluster. Every gateway holds the routing table for all of them.
   * @reached `too_large`; remove a service.
   * @user
   */
  servicesMax: 1_000,
  /**
   * Maximum number of replicas per service. The leader examines all of them when one changes.
   * @reached `invalid`.
   * @user
   */
  replicasMax: 1_000,
  /**
   * Maximum number of routes per service.
   * @reached `invalid`.
   * @user
   */
  routesMax: 32,
  /**
   * Number of previous versions retained per service, in addition to the current and next ones. Each retains its code
   * and files.
   * @reached The oldest is dropped and can no longer be rolled back to.
   * @user
   */
  oldVersionsMax: 5,
  /**
   * How long all replicas of a new version must stay ready. A bad version often starts normally and crashes on its
   * first calls.
   * @reached The new version becomes current.
   */
  versionProvenMs: 30_000,
  /**
   * Number of replica exits at which a new version is given up. A single exit may be unrelated to the version.
   * @reached `start_failed`; the previous version keeps running.
   * @user
   */
  versionEndsMax: 3,
  /**
   * How long a new version waits for capacity. This gives an autoscaler time to add a machine.
   * @reached `start_failed`; the previous version keeps running.
   * @user
   */
  versionRoomMs: 15 * 60_000,
  /**
   * Restart delay after a replica's second exit. It doubles with each further exit.
   * @reached The replica is restarted.
   */
  restartMs: 1_000,
  /**
   * Maximum restart delay for a replica, so that a service recovers soon after its database does.
   * @reached The delay stops increasing.
   */
  restartMaxMs: 30_000,
  /**
   * Uptime after which a replica's restart backoff is reset. A replica that has run this long is not in a crash loop.
   * @reached The replica is restarted immediately after its next exit.
   */
  restartsForgottenMs: 60_000,
  /**
   * How long a replica can be unhealthy before it is replaced. An overload often resolves on its own.
   * @reached One unhealthy replica is replaced, and the delay doubles for the next one.
   */
  sickMs: 60_000,
  /**
   * Maximum delay before an unhealthy replica is replaced. The backoff keeps a database outage from restarting an
   * entire service repeatedly.
   * @reached The delay stops increasing. It is reset after this long without unhealthy replicas.
   */
  sickMaxMs: 3_600_000,
  /**
   * How long a gateway can be unresponsive before the leader removes it, so that a dead gateway does not slow down
   * every deploy.
   * @reached Replicas are stopped without that gateway's confirmation.
   */
  gatewayForgottenMs: 60_000,
  /**
   * Maximum number of gateway processes that a leader tracks. Each one receives every routing table.
   * @reached `overloaded`. The gateway gets no routing table until another gateway stops.
   */
  gatewaysMax: 1_000,
  /**
   * Maximum body size of a gateway heartbeat, which has counters for each service and each busy replica.
   * @reached `too_large`.
   */
  beatBytesMax: 2 * mib,
  /**
   * Maximum body size of a deploy request.
   * @reached `too_large`. Put large values in a file under `--dir`.
   * @user
   */
  deployBytesMax: 512 * kib,
  /**
   * Maximum size of a version's settings in the journal, including the variables that it inherits. Variables are
   * encrypted, which makes them a third larger.
   * @reached `too_large`. Put large values in a file under `--dir`.
   * @user
   */
  versionBytesMax: 256 * kib,
  /**
   * Maximum length of the value of a service's variable.
   * @reached `invalid`. Put the value in a file under `--dir`.
   * @user
   */
  serviceVariableCharsMax: 32_768,
  /**
   * Interval between health checks of a replica.
   * @reached Three consecutive failures mark the replica unhealthy.
   */
  healthCheckMs: 5_000,
  /**
   * Timeout for a health check, and the interval between checks after a failure. A hung replica must be detected
   * within 15 s even if it has no calls.
   * @reached The check fails, and the next one starts.
   */
  healthTimeoutMs: 3_000,
  /**
   * Number of consecutive failed health checks that mark a replica unhealthy. One slow response is not enough.
   * @reached The replica is unhealthy until a check passes.
   */
  healthFailuresMax: 3,
  /**
   * How long a replica's port is withheld from reuse, because a stale routing table may still list it.
   * @reached The port can be assigned to another replica.
   */
  portRestMs: 10 * 60_000,
  /**
   * How long a worker that is shutting down on a signal waits for a leader before it stops its replicas.
   * @reached The worker stops the replicas itself.
   */
  replicasAloneMs: 2_000,
  /**
   * Maximum number of tasks that a served module can export. Their names are journaled.
   * @reached The replica fails to start and reports the reason.
   * @user
   */
  functionsMax: 256,
  /**
   * Maximum input size of a function call. The replica reads the input into memory.
   * @reached `bad_input`. Submit a job instead.
   * @user
   */
  callInputBytesMax: 32 * mib,

  // Gateways

  /**
   * Maximum interval between a gateway's heartbeats to the leader. Scaling and drains need current counts.
   * @reached The gateway sends a heartbeat, even if nothing has changed.
   */
  gatewayBeatMs: 1_000,
  /**
   * Maximum number of client connections per gateway, including WebSockets. Each uses memory and a file descriptor.
   * @reached The new connection and all idle connections are closed.
   * @user
   */
  gatewayConnectionsMax: 20_000,
  /**
   * How long a gateway waits for in-flight calls at shutdown. A stream may never finish on its own.
   * @reached The gateway aborts the remaining calls.
   * @user
   */
  gatewayDrainMs: 30_000,
  /**
   * How long a call waits for a newly started gateway to receive its first routing table.
   * @reached `service_down`.
   */
  firstTableMs: 2_000,
  /**
   * Maximum size of a call's request or response headers, which the gateway buffers in full.
   * @reached 431 for a request, `call_broken` for a response.
   * @user
   */
  callHeadBytesMax: 32 * kib,
  /**
   * Timeout for receiving a call's headers, so that a slow client cannot tie up a connection.
   * @reached 408, and the connection is closed.
   * @user
   */
  callHeadMs: 10_000,
  /**
   * Keep-alive timeout for client connections. Load balancers reuse their connections for up to 600 s.
   * @reached The idle connection is closed.
   */
  clientIdleMs: 620_000,
  /**
   * How long a client can stall while sending its request or reading the response. A stalled call still uses a
   * replica's capacity.
   * @reached 408 if the response has not started. The connection is closed.
   * @user
   */
  clientStalledMs: 60_000,
  /**
   * How long the rest of a request is read and discarded after an early response, so that a client that is still
   * sending can receive the response.
   * @reached The connection is closed.
   */
  discardBodyMs: 5_000,
  /**
   * Maximum number of pipelined requests per connection. They are queued in memory.
   * @reached The connection is closed.
   */
  pipelinedMax: 128,
  /**
   * Maximum number of queued calls per service and gateway. A longer queue only adds latency.
   * @reached `service_full`.
   * @user
   */
  callsWaitingMax: 1_000,
  /**
   * How long a call waits for a free replica, so that callers fail fast. While a service is scaling up from zero,
   * `--start` applies instead.
   * @reached `service_full` or `service_down`.
   * @user
   */
  callWaitMs: 10_000,
  /**
   * Timeout for connecting to a replica, since a partitioned machine does not refuse connections. A call that has
   * already failed waits up to four times as long.
   * @reached The call is sent to another replica.
   */
  replicaConnectMs: 1_000,
  /**
   * Keep-alive timeout for connections to a command replica. Some servers close idle connections after 2 s.
   * @reached The idle connection is closed.
   */
  commandIdleMs: 1_000,
  /**
   * Keep-alive timeout for connections to a module replica. The gateway must close a connection before the replica
   * does.
   * @reached The idle connection is closed.
   */
  moduleIdleMs: 4_000,
  /**
   * Number of consecutive connection failures that open a replica's circuit breaker. A single failure may be
   * transient.
   * @reached The gateway temporarily stops sending calls to the replica.
   */
  breakerFailuresMax: 3,
  /**
   * Initial time that a circuit breaker stays open. It doubles with each failed probe.
   * @reached One call is sent to the replica as a probe.
   */
  breakerMs: 1_000,
  /**
   * Maximum time that a circuit breaker stays open, so that a recovered replica soon receives calls again.
   * @reached The delay stops increasing.
   */
  breakerMaxMs: 30_000,
  /**
   * Maximum size of a request body that the gateway buffers so that it can retry the call.
   * @reached The call is not retried.
   * @user
   */
  resendBytesMax: 64 * kib,
  /**
   * The retry budget: one retry is allowed per this many calls, so that retries cannot double the load on a failing
   * service.
   * @reached `call_broken`.
   */
  callsPerResend: 10,
  /**
   * Number of retries per second that are always allowed, so that low-traffic services get retries too.
   * @reached Further retries are charged to the `callsPerResend` budget.
   */
  resendsPerSecond: 10,
  /**
   * Maximum number of retries that the budget can accumulate, so that a long quiet period cannot enable a retry
   * storm.
   * @reached The budget stops growing.
   */
  resendsSavedMax: 1_000,
  /**
   * Minimum interval between bursts in which all of a replica's calls are retried outside the budget. When a replica
   * dies, all of its calls fail together.
   * @reached The next burst is exempt from the budget again.
   */
  resendBurstMs: 10_000,
  /**
   * How long a call or a deploy waits if no gateway accepts connections. A killed gateway restarts within seconds.
   * @reached A call fails with `unreachable`, and a deploy warns that no gateway has confirmed it.
   */
  gatewayWaitMs: 10_000,
  /**
   * How long a gateway can miss heartbeats before clients avoid it and deploys stop waiting for it. A hung gateway
   * would stall the calls it receives.
   * @reached Clients prefer the other gateways.
   */
  gatewaySilentMs: 3_000,
  /**
   * Interval at which a client refreshes its list of gateways, so that a new gateway receives its share of calls.
   * @reached The next call refreshes the list in the background.
   */
  gatewayListMs: 5_000,
} as const;
