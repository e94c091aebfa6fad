using System.Globalization;
using System.Text;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The output of --help: the usage goes to standard error, the flags to standard output (spec 06 §1.1, §4).</summary>
internal static class FlagHelp
{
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
