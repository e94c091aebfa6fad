using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Network;

namespace Quorate.Server.Tests.Hosting;

public sealed class SystemCaUseTests
{
    [Theory]
    [InlineData(false, "--cluster-secret=s")]
    [InlineData(false, "--peer-trusted-ca-file=ca --trusted-ca-file=ca --client-cert-auth")]
    [InlineData(false, "--peer-auto-tls --auto-tls")]
    [InlineData(true, "--trusted-ca-file=ca")]
    [InlineData(true, "--peer-auto-tls --peer-cert-file=c --peer-key-file=k")]
    [InlineData(true, "--peer-trusted-ca-file=ca --client-cert-auth")]
    [InlineData(true, "--peer-trusted-ca-file=ca --join=https://a:2379")]
    [InlineData(true, "--peer-trusted-ca-file=ca --discovery-token=t --discovery-endpoints=https://a:2379")]
    [InlineData(true, "--cluster-secret=s --enable-distributed-tracing")]
    public void The_system_CAs_stay_available_unless_the_flags_rule_out_each_use(bool expected, string flags) =>
        Assert.Equal(expected, TlsSettingsFactory.MayUseSystemCas(
            EtcdOptions.FromCommandLine(flags.Split(), new Dictionary<string, string>())));
}
