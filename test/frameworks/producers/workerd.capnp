# Serves the bundle of workerd.js on a free port. Its `fetch` can reach only this machine, and trusts the test's certificate.

using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "web")],
  services = [
    (name = "internet", network = (
      allow = ["local"],
      tlsOptions = (trustedCertificates = [embed "cert.pem"])
    )),
    (name = "web", worker = (
      modules = [(name = "web.js", esModule = embed "workerd-bundle.js")],
      compatibilityDate = "2026-01-01"
    ))
  ]
);
