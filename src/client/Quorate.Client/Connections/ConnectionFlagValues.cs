using System.Security.Authentication;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Proxies;

namespace Quorate.Client.Connections;

/// <summary>
/// The values of a program's connection flags. etcdctl, etcdutl, joining, discovery and the gRPC proxy have different names for
/// these flags, and this type gives them the same meaning everywhere (spec 07 §2). An empty text means that a flag is not set.
/// </summary>
internal sealed record ConnectionFlagValues
{
    /// <summary>
    /// The lower bound for the dial timeout. etcd's client connects in the background, and so works even with a very short dial
    /// timeout. Such values must not make this client fail.
    /// </summary>
    private static readonly TimeSpan s_minDialTimeout = TimeSpan.FromSeconds(2);

    // The keep-alive settings have lower bounds, because members close a connection that is pinged too often (spec 03 §9). Go
    // etcdctl also raises the interval to 10 seconds (spec 07 §2).
    private static readonly TimeSpan s_minKeepAliveTime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_minKeepAliveTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_defaultKeepAliveTimeout = TimeSpan.FromSeconds(20);

    public IReadOnlyList<string> Endpoints { get; init; } = [];

    /// <summary>Complete TLS options, such as those of a profile, which replace the other TLS settings.</summary>
    public FileTlsOptions? Tls { get; init; }

    public string CaFile { get; init; } = "";

    public string CertFile { get; init; } = "";

    public string KeyFile { get; init; } = "";

    /// <summary>Whether endpoints without a scheme use TLS even if nothing else asks for it.</summary>
    public bool RequiresTls { get; init; }

    public bool SkipsVerification { get; init; }

    /// <summary>A name that is accepted in a member's certificate besides the host name of its endpoint.</summary>
    public string AlternativeName { get; init; } = "";

    public SslProtocols TlsVersions { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>
    /// The user, as NAME or NAME:PASSWORD. If <see cref="Password"/> is set, the whole text is the name, even with a colon.
    /// </summary>
    public string User { get; init; } = "";

    public string Password { get; init; } = "";

    /// <summary>Supplies the password of a user that was given without one.</summary>
    public Func<string> AskPassword { get; init; } = () => "";

    /// <summary>A JWT, which replaces the user and the password.</summary>
    public string Token { get; init; } = "";

    public TimeSpan DialTimeout { get; init; }

    /// <summary>The time limit for a call; null for no limit.</summary>
    public TimeSpan? CallTimeout { get; init; }

    /// <summary>The interval between pings; zero disables them.</summary>
    public TimeSpan KeepAliveTime { get; init; }

    /// <summary>The time limit for the answer to a ping; zero means 20 seconds.</summary>
    public TimeSpan KeepAliveTimeout { get; init; }

    /// <summary>The maximum size of a request; zero for no limit.</summary>
    public long MaxSendBytes { get; init; }

    /// <summary>The maximum size of a response; zero for no limit.</summary>
    public long MaxReceiveBytes { get; init; }

    /// <summary>The web proxies to connect through; null for direct connections.</summary>
    public WebProxies? Proxies { get; init; }

    /// <inheritdoc cref="ReadTls" path="/exception"/>
    public EtcdClientOptions ToOptions()
    {
        (string? user, string? password) = ReadCredentials();
        return new EtcdClientOptions
        {
            Endpoints = Endpoints,
            Tls = ReadTls(),
            User = user,
            Password = password,
            Token = Token.Length > 0 ? Token : null,
            ConnectTimeout = AtLeast(s_minDialTimeout, DialTimeout),
            CallTimeout = CallTimeout,
            KeepAliveTime = KeepAliveTime > TimeSpan.Zero ? AtLeast(s_minKeepAliveTime, KeepAliveTime) : Timeout.InfiniteTimeSpan,
            KeepAliveTimeout = KeepAliveTimeout > TimeSpan.Zero
                ? AtLeast(s_minKeepAliveTimeout, KeepAliveTimeout)
                : s_defaultKeepAliveTimeout,
            MaxSendBytes = ToLimit(MaxSendBytes),
            MaxReceiveBytes = ToLimit(MaxReceiveBytes),
            Proxies = Proxies,
            KeepsEtcdTexts = true,

            // Most clients of Quorate's programs are meant for certain members. The others turn this on.
            FollowsMembers = false,
            FreesBuffers = true,
        };
    }

    /// <summary>Returns the TLS options; null if no setting and no endpoint asks for TLS.</summary>
    /// <exception cref="IOException">
    /// A file is unreadable or invalid, or only one of <c>CertFile</c> and <c>KeyFile</c> is set.
    /// </exception>
    public FileTlsOptions? ReadTls()
    {
        if (Tls is not null)
        {
            return Tls;
        }

        if ((CertFile.Length > 0) != (KeyFile.Length > 0))
        {
            throw new IOException($"KeyFile and CertFile must both be present[key: {KeyFile}, cert: {CertFile}]");
        }

        bool usesTls = RequiresTls || SkipsVerification || CaFile.Length > 0 || CertFile.Length > 0
            || Endpoints.Any(ClientEndpoint.IsHttps);
        return usesTls
            ? FileTlsOptions.Read(CaFile, CertFile.Length > 0 ? CertFile : null, KeyFile, serverName: null, SkipsVerification,
                AlternativeName, TlsVersions)
            : null;
    }

    /// <summary>Returns only the endpoints, because a record's default text would show the password and the token.</summary>
    public override string ToString() => string.Join(',', Endpoints);

    private (string? User, string? Password) ReadCredentials() => User.Split(':', 2) switch
    {
        _ when User.Length == 0 || Token.Length > 0 => (null, null),
        _ when Password.Length > 0 => (User, Password),
        ["", _] or [_, ""] => (null, null),
        [var name, var password] => (name, password),
        _ => (User, AskPassword()),
    };

    /// <summary>
    /// Raises a time to a minimum. A time of more than <c>int.MaxValue</c> milliseconds (almost 25 days) becomes infinite,
    /// because the timers of HTTP connections refuse it.
    /// </summary>
    private static TimeSpan AtLeast(TimeSpan minimum, TimeSpan time) => time.TotalMilliseconds > int.MaxValue
        ? Timeout.InfiniteTimeSpan
        : TimeSpan.FromTicks(Math.Max(minimum.Ticks, time.Ticks));

    private static int? ToLimit(long bytes) => bytes is > 0 and < int.MaxValue ? (int)bytes : null;
}
