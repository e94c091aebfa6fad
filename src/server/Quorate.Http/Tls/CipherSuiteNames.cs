using System.Net.Security;

namespace Quorate.Http.Tls;

/// <summary>The names that the flag --cipher-suites accepts (spec 06 §10.7).</summary>
internal static class CipherSuiteNames
{
    /// <summary>HTTP/2 requires one of these (RFC 9113 §9.2.2).</summary>
    private static readonly TlsCipherSuite[] s_requiredByHttp2 =
    [
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    ];

    /// <summary>The suites of TLS 1.3. The flag accepts their names, but they are always enabled.</summary>
    private static readonly TlsCipherSuite[] s_ofTls13 =
    [
        TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
    ];

    private static readonly Dictionary<string, TlsCipherSuite> s_byName = new(StringComparer.Ordinal)
    {
        ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"] = TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
        ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"] = TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    };

    static CipherSuiteNames()
    {
        foreach (TlsCipherSuite suite in (TlsCipherSuite[])
        [
            .. s_requiredByHttp2, .. s_ofTls13,
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
            TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
            TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA,
            TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA,
            TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
            TlsCipherSuite.TLS_RSA_WITH_RC4_128_SHA,
            TlsCipherSuite.TLS_RSA_WITH_3DES_EDE_CBC_SHA,
            TlsCipherSuite.TLS_RSA_WITH_AES_128_CBC_SHA,
            TlsCipherSuite.TLS_RSA_WITH_AES_256_CBC_SHA,
            TlsCipherSuite.TLS_RSA_WITH_AES_128_CBC_SHA256,
            TlsCipherSuite.TLS_RSA_WITH_AES_128_GCM_SHA256,
            TlsCipherSuite.TLS_RSA_WITH_AES_256_GCM_SHA384,
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_RC4_128_SHA,
            TlsCipherSuite.TLS_ECDHE_RSA_WITH_RC4_128_SHA,
            TlsCipherSuite.TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA,
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256,
            TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,
        ])
        {
            s_byName[suite.ToString()] = suite;
        }
    }

    /// <summary>Converts names to cipher suites. Throws an <see cref="IOException"/> if a name is unknown.</summary>
    public static IReadOnlyList<TlsCipherSuite> Parse(IReadOnlyList<string> names) => [.. names.Select(name =>
        s_byName.TryGetValue(name, out TlsCipherSuite suite)
            ? suite
            : throw new IOException($"unexpected TLS cipher suite \"{name}\""))];

    /// <summary>
    /// Returns an error message if HTTP/2 cannot work with only these suites; otherwise null. An empty list is valid, because it
    /// stands for the platform's default.
    /// </summary>
    public static string? GetHttp2ValidationError(IReadOnlyList<TlsCipherSuite> suites) =>
        suites.Count == 0 || suites.Intersect(s_requiredByHttp2).Any()
            ? null
            : "http2: TLSConfig.CipherSuites is missing an HTTP/2-required AES_128_GCM_SHA256 cipher (need at least one of "
                + "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)";

    /// <summary>
    /// Converts the suites to a .NET policy that also allows those of TLS 1.3. For an empty list it returns null, which stands
    /// for the platform's default.
    /// </summary>
    public static CipherSuitesPolicy? ToPolicy(IReadOnlyList<TlsCipherSuite> suites)
    {
        if (suites.Count == 0)
        {
            return null;
        }

        if (OperatingSystem.IsWindows())
        {
            throw new IOException("--cipher-suites cannot be set on Windows, where the system sets them for all programs");
        }

        return new CipherSuitesPolicy(suites.Concat(s_ofTls13).Distinct());
    }
}
