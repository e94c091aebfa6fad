namespace Quorate.Proxy.Tests;

public sealed class ListenerSettingsTests
{
    /// <summary>
    /// An empty set of TLS versions means the system's default to .NET. A revocation list needs a CA, which demands certificates.
    /// </summary>
    [Theory]
    [InlineData("--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2")]
    [InlineData("--client-crl-file=revoked.crl")]
    [InlineData("--trusted-ca-file=ca.crt")]
    public async Task TLS_flags_that_would_be_ignored_are_refused(params string[] flags)
    {
        Task<int> start = ProxyProgram.RunAsync(["grpc-proxy", "start", "--endpoints=127.0.0.1:1", "--listen-addr=127.0.0.1:0",
            .. flags]);

        Assert.Equal(1, await start.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
    }
}
