using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Mvcc.Watching;
using Quorate.Server.Browser;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Calls;

/// <summary>Settings of the services that clients call.</summary>
internal sealed record ApiOptions
{
    /// <summary>
    /// The maximum number of comparisons in a transaction, and of operations in each of its branches. A nested transaction gets
    /// only what the longest of these lists leaves.
    /// </summary>
    public int MaxTxnOperations { get; init; } = 128;

    /// <summary>
    /// The time between progress notifications to watches that request them. Each stream adds up to a tenth at random.
    /// </summary>
    public TimeSpan WatchProgressInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Whether a client's certificate identifies the user. One of an external CA always does.</summary>
    public bool ClientCertAuth { get; init; }

    /// <summary>
    /// Whether a client certificate counts as a login only if its common name is an existing user, so that deleting the user
    /// revokes the certificate. In etcd, the certificate of a deleted user can still grant leases and list the members.
    /// </summary>
    internal bool RequiresKnownUser { get; init; }

    /// <summary>Whether the member has a cluster secret or --external-ca-file.</summary>
    internal bool MayHaveExternalCas { get; init; }

    /// <summary>Whether the health service reports NOT_SERVING during a defragmentation.</summary>
    public bool StopOnDefrag { get; init; }

    /// <summary>Whether to serve the JSON gateway over HTTP/1.1.</summary>
    public bool EnableGateway { get; init; } = true;

    /// <summary>
    /// The origins of the web pages that may call this member from a browser (CORS), besides the cluster's own consoles. A *
    /// allows all, except for requests with a client certificate.
    /// </summary>
    public IReadOnlyList<string> CorsOrigins { get; init; } = [];

    /// <summary>
    /// The names that are accepted in the Host header of HTTP requests without TLS, against DNS rebinding; * for all. gRPC calls
    /// are not checked.
    /// </summary>
    public IReadOnlyList<string> HostWhitelist { get; init; } = ["*"];

    /// <summary>
    /// Whether to log every unary call, not only slow ones. Those that are not slow are logged at the debug level.
    /// </summary>
    public bool LogsCalls { get; init; }

    /// <summary>Unary calls that take longer than this are logged with a warning.</summary>
    public TimeSpan SlowCall { get; init; } = TimeSpan.FromMilliseconds(300);

    /// <summary>Whether to serve the console to browsers.</summary>
    public ConsoleMode Console { get; init; } = ConsoleMode.Off;

    /// <summary>The audit log, which gets a line for each change, login and refused call; null if there is none.</summary>
    internal AuditLog? Audit { get; init; }

    /// <summary>Limits on what a client may do in one HTTP/2 connection.</summary>
    internal Http2Limits Http2 { get; init; } = new();

    /// <summary>
    /// The accounts to which callers' use of time and memory is charged; null to create them with a budget that is derived from
    /// the member's memory.
    /// </summary>
    internal Accounts? Accounts { get; init; }

    /// <summary>
    /// The function with which Lock and Election calls wait for the next output of a watch. The simulator replaces it by one that
    /// polls, because it has only one thread.
    /// </summary>
    internal Func<WatchStream, CancellationToken, ValueTask<WatchOutput?>> ReadLockWatch { get; init; } =
        static (stream, cancellation) => stream.ReadAsync(cancellation);
}
