using System.Text;

namespace Quorate.Server.Hosting;

/// <summary>The output of --help: the usage goes to standard error, the flags to standard output (spec 06 §1.1, §4).</summary>
internal static class FlagHelp
{
    public const string Usage = """
        Usage:

          etcd [flags]
            Start an etcd server.

          etcd --version
            Show the version of etcd.

          etcd -h | --help
            Show the help information about etcd.

          etcd --config-file
            Path to the server configuration file. Note that if a configuration file is provided, other command line flags and environment variables will be ignored.

          etcd gateway
            Run the stateless pass-through etcd TCP connection forwarding proxy.

          etcd grpc-proxy
            Run the stateless etcd v3 gRPC L7 reverse proxy.
        """;

    /// <summary>Returns all flags by their headings, except those in the usage text.</summary>
    public static string AllFlags()
    {
        var text = new StringBuilder();
        foreach (IGrouping<string,
            FlagDefinition> group in ServerFlags.All.Where(flag => flag.Name is not ("version" or "config-file")).GroupBy(flag =>
            flag.Group))
        {
            text.Append('\n').Append(group.Key).Append(":\n");
            foreach (FlagDefinition flag in group)
            {
                text.Append("  --").Append(flag.Name).Append(" '").Append(flag.Default).Append("'\n    ").Append(flag.Help)
                    .Append('\n');
                if (flag.Name == "feature-gates")
                {
                    foreach ((string name, bool isBeta, bool isOn) in new FeatureGates("").All)
                    {
                        text.Append("    ").Append(name).Append("=true|false (").Append(isBeta
                            ? "BETA" : "ALPHA").Append(" - default=")
                            .Append(isOn ? "true" : "false").Append(")\n");
                    }
                }
            }
        }

        return text.ToString();
    }
}
