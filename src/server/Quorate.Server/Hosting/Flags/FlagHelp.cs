using System.Globalization;
using System.Text;

namespace Quorate.Server.Hosting.Flags;

/// <summary>
/// The output of --help: an introduction, the usage, and all flags. As in etcd, the usage goes to standard error and the flags
/// go to standard output (spec 06 §1.1, §4).
/// </summary>
internal static class FlagHelp
{
    /// <summary>
    /// The first part of --help, with examples and the common flags. These are indented more deeply than the flags in
    /// <see cref="AllFlags"/>, so that a script that looks for the entry of a flag still finds only one.
    /// </summary>
    public const string Introduction = """
        etcd runs one member of a distributed key-value store.

        Examples:

          A single member on this computer, for clients at 127.0.0.1:2379:
            etcd

          A cluster on the hosts a, b and c, with TLS and authentication:
            etcdctl cluster secret new cluster.secret    # once; copy it to each host
            etcd --name m1 --join a,b,c --cluster-secret cluster.secret    # and m2, m3
            etcdctl --cluster-secret cluster.secret --endpoints a cluster init    # once

          A fourth member, on another host, that adds itself to that cluster:
            etcd --name m4 --join a,b,c --cluster-secret cluster.secret

        Common flags:

            --name                          Name of this member
            --data-dir                      Directory for its data; by default NAME.etcd
            --join                          Client endpoints of the cluster to join
            --cluster-secret                File from which it issues its certificates
            --listen-client-urls            URLs on which it listens for clients
            --advertise-client-urls         URLs at which clients reach it
            --listen-peer-urls              URLs on which it listens for other members
            --initial-advertise-peer-urls   URLs at which other members reach it
            --initial-cluster               All members as NAME=URL, instead of --join
            --auto-compaction-retention     How much history to keep, such as 1h
            --quota-backend-bytes           Largest size of the database, such as 8GB
            --log-level                     debug, info, warn or error

        A variable can take the place of a flag, such as ETCD_DATA_DIR for --data-dir.
        All flags are listed below.

        """;

    public const string Usage = """
        Usage:

          etcd [flags]
            Run a member of a cluster.

          etcd --version
            Print the version.

          etcd -h | --help
            Print this help.

          etcd --config-file
            Read the settings from a YAML file. All other flags and environment variables are then ignored.

          etcd gateway
            Run a proxy that forwards TCP connections to the members.

          etcd grpc-proxy
            Run a gRPC proxy that caches reads and shares watches among its clients.
        """;

    /// <summary>Returns all flags by their headings, except those in the usage text.</summary>
    public static string AllFlags()
    {
        ServerFlags flags = ServerFlags.Defaults;
        IEnumerable<FlagDefinition> listed =
            ServerFlags.All.Except([flags.Member.Version.Definition, flags.Member.ConfigFile.Definition]);
        var text = new StringBuilder();
        foreach (IGrouping<string, FlagDefinition> group in listed.GroupBy(flag => flag.Group))
        {
            text.Append(CultureInfo.InvariantCulture, $"\n{group.Key}:\n");
            foreach (FlagDefinition flag in group)
            {
                text.Append(CultureInfo.InvariantCulture, $"  --{flag.Name} '{flag.Default}'\n    {flag.Help}\n");
                if (flag.Name == flags.Features.Gates.Name)
                {
                    AppendGates(text);
                }
            }
        }

        return text.ToString();
    }

    private static void AppendGates(StringBuilder text)
    {
        foreach ((string name, bool isBeta, bool isOn) in new FeatureGates("").All)
        {
            string stage = isBeta ? "BETA" : "ALPHA";
            text.Append(CultureInfo.InvariantCulture, $"    {name}=true|false ({stage} - default={(isOn ? "true" : "false")})\n");
            text.Append(CultureInfo.InvariantCulture, $"      {FeatureGates.HelpOf(name)}\n");
        }
    }
}
