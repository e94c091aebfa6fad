using System.Globalization;
using System.Text;

namespace Quorate.Server.Hosting.Flags;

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
