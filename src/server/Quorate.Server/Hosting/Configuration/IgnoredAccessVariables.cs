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

    /// <summary>Describes the variables, such as ETCD_CLUSTER_SECRET_FILE, whose protection the member lacks.</summary>
    public static IEnumerable<string> FindMisspellings(IReadOnlyDictionary<string, string> environment, SecurityFlags effective,
        bool isFromFile)
    {
        FlagDefinition secret = effective.Secret.File.Definition;
        FlagDefinition external = effective.ExternalCaFile.Definition;
        foreach (string name in environment.Keys.Order(StringComparer.Ordinal).Where(name =>
            name.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase) && name != secret.Variable && name != external.Variable))
        {
            string key = name[Prefix.Length..].Replace("_PATH", "", StringComparison.Ordinal);
            if (!effective.Secret.IsUsed && AccessRestriction.MeantBy(sections: "", key).Any(meant => meant.Flag == secret))
            {
                yield return Describe(name, "has no cluster secret", secret);
            }
            else if (!effective.AsksForClientCertificate && environment[name].Length > 0
                && AccessRestriction.SuggestsExternalCas(key))
            {
                yield return Describe(name, "demands no client certificates", external);
            }
        }

        string Describe(string name, string effect, FlagDefinition meant)
        {
            string remedy = isFromFile ? $"set {meant.Name} in the configuration file" : $"rename it to {meant.Variable}";
            return $"{name} is ignored, and the member {effect}; {remedy}, or remove the variable";
        }
    }
}
