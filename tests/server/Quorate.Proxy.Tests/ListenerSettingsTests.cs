namespace Quorate.Proxy.Tests;

public sealed class ListenerSettingsTests
{
    /// <summary>An empty set of TLS versions means the system's default to .NET, which would ignore both flags.</summary>
    [Fact]
    public async Task A_minimum_TLS_version_above_the_maximum_is_refused()
    {
        Task<int> start = ProxyProgram.RunAsync(["grpc-proxy", "start", "--endpoints=127.0.0.1:1", "--listen-addr=127.0.0.1:0",
            "--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"]);

        Assert.Equal(1, await start.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
    }
}
