using Quorate.Protocol.Transport;
using Quorate.Server.Hosting.Configuration;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Finds ports whose settings suggest that they admit only the holders of certain certificates, but name no CA. If such a port
/// demands certificates, it takes those of all the system's CAs, as in etcd, and anybody can buy one. It also finds ports that
/// ignore such settings beside a generated certificate.
/// </summary>
internal static class MissingCaCheck
{
    /// <summary>
    /// Checks a member without data. One with data must be able to restart, because its site may keep a private CA in the
    /// system's store. Allowed names are a protection of their own, and with a generated certificate etcd promises none.
    /// </summary>
    /// <exception cref="OptionsException">The member must not start.</exception>
    public static void CheckNewMember(EtcdOptions options)
    {
        if (Array.Find(PortsOf(options), port => port is { TrustsSystem: true, HasAllowedNames: false, IsGenerated: false })
            is { } open)
        {
            throw new OptionsException(options.Locate(open.DescribeSystemTrust(options.Name)));
        }
    }

    public static IEnumerable<Concern> FindConcerns(EtcdOptions options, ulong member)
    {
        foreach (Port port in PortsOf(options))
        {
            if (port.Ignored.Length > 0 && port.HasTls)
            {
                yield return new Concern(ConcernKind.Unprotected, member, $"{options.Name} admits anybody at its {port.Callers} "
                    + $"port, because it ignores {string.Join(" and ", port.Ignored.Select(flag => $"--{flag.Name}"))} beside a "
                    + $"generated certificate, as etcd does. Give it certificate files and --{port.CaFile.Name}, or remove what "
                    + "it ignores");
            }
            else if (port.TrustsSystem)
            {
                yield return new Concern(ConcernKind.Unprotected, member, port.DescribeSystemTrust(options.Name));
            }
            else if (!port.HasCa && !port.Demand.Value && options.IgnoredCaVariables.Contains(port.Variable))
            {
                yield return new Concern(ConcernKind.Unprotected, member, $"{options.Name} ignores {port.Variable}, and demands "
                    + $"no {port.Callers} certificates. If it should, set --{port.CaFile.Name}. If not, remove the variable "
                    + "from its environment");
            }
        }
    }

    private static Port[] PortsOf(EtcdOptions options)
    {
        SecurityFlags tls = options.Security;
        return
        [
            new("client", tls.ClientCertAuth, tls.TrustedCaFile, IgnoredAccessVariables.ClientCa,
                [.. options.ClientListenUrls, .. options.Member.ListenClientHttpUrls.Value])
            {
                HasCa = tls.TrustedCaFile.Value.Length > 0 || tls.MayHaveExternalCas,
                HasAllowedNames = tls.ClientCertAllowedCn.Value.Count + tls.ClientCertAllowedHostname.Value.Count > 0,
                IsGenerated = tls.AutoTls.Value && tls.CertFile.Value.Length == 0,
                Ignored = tls.IgnoresClientChecks && tls.ClientCertAuth.Value ? [tls.ClientCertAuth] : [],
            },
            new("peer", tls.PeerClientCertAuth, tls.PeerTrustedCaFile, IgnoredAccessVariables.PeerCa, options.PeerListenUrls)
            {
                HasCa = tls.PeerTrustedCaFile.Value.Length > 0 || tls.Secret.IsUsed,
                HasAllowedNames = tls.PeerCertAllowedCn.Value.Count + tls.PeerCertAllowedHostname.Value.Count > 0,
                IsGenerated = tls.PeerAutoTls.Value && tls.PeerCertFile.Value.Length == 0,
                Ignored = tls.IgnoresPeerChecks ? Array.FindAll(tls.PeerChecks, AccessRestriction.Has) : [],
            },
        ];
    }

    private sealed record Port(string Callers, Flag<bool> Demand, Flag CaFile, string Variable, IReadOnlyList<EtcdUrl> Urls)
    {
        public bool HasCa { get; init; }

        public bool HasAllowedNames { get; init; }

        public bool IsGenerated { get; init; }

        public required Flag[] Ignored { get; init; }

        public bool HasTls => Urls.Any(url => url.IsTls);

        public bool TrustsSystem => Demand.Value && !HasCa && HasTls && Ignored.Length == 0;

        public string DescribeSystemTrust(string name) => $"{name} has --{Demand.Name} without a CA, so it accepts {Callers} "
            + $"certificates from every public CA. Name your CA in --{CaFile.Name}. If you do mean the system's store, name its "
            + "file there, such as /etc/ssl/certs/ca-certificates.crt";
    }
}
