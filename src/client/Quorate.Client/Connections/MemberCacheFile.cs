using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Quorate.Client.Telemetry;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;

namespace Quorate.Client.Connections;

/// <summary>
/// The file in which a client keeps its remembered members for its next start. A file that is missing, damaged or unwritable
/// only costs that memory, so no method throws.
/// </summary>
internal sealed class MemberCacheFile(string path, ClientLog log)
{
    /// <summary>
    /// Returns the place of the file for one of Quorate's programs: in the folder that systemd provides, or else in the user's
    /// cache folder. Returns null if there is no such folder.
    /// </summary>
    /// <param name="profile">The profile from which the endpoints come; null if a flag has given them.</param>
    /// <param name="variable">Returns the value of an environment variable.</param>
    public static string? PlaceFor(ClientProfile? profile, IEnumerable<string> endpoints, Func<string, string?> variable)
    {
        string source = profile is null ? string.Join(',', endpoints) : Path.GetFullPath(profile.Path);
        string?[] folders =
        [
            variable("CACHE_DIRECTORY")?.Split(Path.PathSeparator)[0],
            Below("XDG_CACHE_HOME", "quorate"),
            OperatingSystem.IsWindows() ? Below("LOCALAPPDATA", "quorate") : Below("HOME", ".cache/quorate"),
        ];
        string name = $"members-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(source)), 0, 8)}.json";
        return Array.Find(folders, Path.IsPathRooted) is { } folder ? Path.Join(folder, name) : null;

        string? Below(string parent, string child) => variable(parent) is { Length: > 0 } root ? Path.Join(root, child) : null;
    }

    /// <summary>Whether a client has written the file within this time.</summary>
    public bool IsYoungerThan(TimeSpan age) =>
        File.Exists(path) && (DateTime.UtcNow - File.GetLastWriteTimeUtc(path)).Duration() < age;

    public KnownCluster? Read()
    {
        KnownCluster? known = null;
        Try(() => known = JsonSerializer.Deserialize(File.ReadAllBytes(path), KnownClusterJson.Default.KnownCluster));
        return known?.Voters.All(url => url is not null && ClientEndpoint.GetValidationError(url) is null) == true ? known : null;
    }

    /// <param name="known">Null records that the cluster was asked, and that there is nothing to remember.</param>
    public void Write(KnownCluster? known) => Try(() =>
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        WholeFile.Replace(path, JsonSerializer.SerializeToUtf8Bytes(known!, KnownClusterJson.Default.KnownCluster));
    });

    public void Delete() => Try(() => File.Delete(path));

    private void Try(Action access)
    {
        try
        {
            access();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or JsonException)
        {
            log.MemberCacheFailed(path, error.Message);
        }
    }
}
