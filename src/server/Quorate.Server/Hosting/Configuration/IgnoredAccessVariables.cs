using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Configuration;

/// <summary>Finds the environment variables that set no flag, but look as if they protected the member.</summary>
internal static class IgnoredAccessVariables
{
    public const string ClientCa = "ETCD_CA_FILE";
    public const string PeerCa = "ETCD_PEER_CA_FILE";

    private const string Prefix = "ETCD_";

    /// <summary>
    /// Returns those of the two variables for CAs that are set. Old releases of etcd read them, but today they are mostly meant
    /// for clients that share the member's file of variables, so they prevent no start.
    /// </summary>
    public static string[] FindCas(IReadOnlyDictionary<string, string> environment) =>
        Array.FindAll([ClientCa, PeerCa], name => EnvironmentVariables.Unquote(environment.GetValueOrDefault(name, "")) != "");

    /// <summary>Returns a variable such as ETCD_CLUSTER_SECRET_FILE; null if there is none.</summary>
    public static string? FindMisspeltSecret(IReadOnlyDictionary<string, string> environment)
    {
        FlagDefinition secret = ServerFlags.Defaults.Security.Secret.File.Definition;
        return environment.Keys.Order(StringComparer.Ordinal).FirstOrDefault(name =>
            name.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase) && name != secret.Variable
            && AccessRestriction.MeantBy(sections: "", name[Prefix.Length..].Replace("_PATH", "", StringComparison.Ordinal))
                .Any(meant => meant.Flag == secret));
    }
}
