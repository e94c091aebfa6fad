using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

public sealed class SystemCaUseTests
{
    [Theory]
    [InlineData(false, "--cluster-secret=s")]
    [InlineData(true, "--cluster-secret=s --cluster-secret-allow-http")]
    [InlineData(false, "--peer-trusted-ca-file=ca --trusted-ca-file=ca --listen-client-urls=https://127.0.0.1:2379")]
    [InlineData(true, "--peer-trusted-ca-file=ca --trusted-ca-file=ca --listen-client-urls=http://127.0.0.1:2379")]
    [InlineData(true, "--peer-trusted-ca-file=ca --listen-client-urls=https://127.0.0.1:2379")]
    [InlineData(false, "--console=false --peer-auto-tls --auto-tls")]
    [InlineData(true, "--console=false --trusted-ca-file=ca")]
    [InlineData(true, "--console=false --peer-auto-tls --peer-cert-file=c --peer-key-file=k")]
    [InlineData(true, "--console=false --peer-trusted-ca-file=ca --client-cert-auth")]
    [InlineData(true, "--console=false --peer-trusted-ca-file=ca --join=https://a:2379")]
    [InlineData(true, "--cluster-secret=s --discovery-token=t --discovery-endpoints=https://a:2379")]
    [InlineData(true, "--cluster-secret=s --enable-distributed-tracing")]
    public void The_system_CAs_stay_available_unless_the_flags_rule_out_each_use(bool expected, string flags) =>
        Assert.Equal(expected, TlsSettingsFactory.MayUseSystemCas(
            EtcdOptions.FromCommandLine(flags.Split(), new Dictionary<string, string>())));
}
