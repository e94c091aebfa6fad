using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Finds settings that are meant to protect the member, but have no effect. They stop only a member without data, because a
/// cluster that has run with them must be able to restart.
/// </summary>
internal static class IneffectiveSettingsCheck
{
    /// <exception cref="OptionsException">The member must not start.</exception>
    public static void CheckNewMember(EtcdOptions options)
    {
        if (Find(options).FirstOrDefault() is { } problem)
        {
            throw new OptionsException(problem);
        }
    }

    public static IEnumerable<Concern> FindConcerns(EtcdOptions options, ulong member) =>
        Find(options).Select(problem => new Concern(ConcernKind.Unprotected, member, $"On {options.Name}, {problem}"));

    /// <summary>Whether --external-ca-file is set, but no listener has TLS. With a cluster secret, http URLs have it.</summary>
    public static bool IgnoresExternalCas(EtcdOptions options) =>
        options.Security is { ExternalCaFile.Value.Length: > 0, Secret.IsUsed: false }
        && !options.ClientListenUrls.Concat(options.Member.ListenClientHttpUrls.Value)
            .Concat(options.Monitoring.ListenMetricsUrls.Value).Any(url => url.IsTls);

    private static IEnumerable<string> Find(EtcdOptions options)
    {
        if (!IgnoresExternalCas(options))
        {
            return options.Misspellings;
        }

        return options.Misspellings.Append(options.Locate("--external-ca-file keeps nobody out, because the client URLs use "
            + "http; change them to https, or remove it"));
    }
}
