using System.Net;
using Quorate.Server.Logging;

namespace Quorate.Server.Hosting.Joining;

/// <summary>What a member with --join has chosen for its URLs. It is stored for a restart at which DNS fails.</summary>
/// <param name="Address">Null if the flags left no address open.</param>
/// <param name="Names">The names of its certificates that it announces.</param>
internal sealed record ChosenHosts(IPAddress? Address, IReadOnlyList<(IPEndPoint Listener, string Name)> Names)
{
    private const string AddressFile = "joined-address";
    private const string NamesFile = "joined-names";

    /// <summary>Whether this host resolves the name in the peer URL to a loopback address. This is not stored.</summary>
    public bool PeerNameIsLoopbackHere { get; init; }

    /// <summary>Returns the choices of the last start. Malformed lines are ignored.</summary>
    public static ChosenHosts Read(string dataDirectory)
    {
        List<(IPEndPoint, string)> names = [];
        foreach (string line in ReadFile(dataDirectory, NamesFile).Split('\n', StringSplitOptions.TrimEntries))
        {
            if (line.Split(' ') is [string place, string name] && IPEndPoint.TryParse(place, out IPEndPoint? listener))
            {
                names.Add((listener, name));
            }
        }

        return new(IPAddress.TryParse(ReadFile(dataDirectory, AddressFile), out IPAddress? address) ? address : null, names);
    }

    public void Write(string dataDirectory, EtcdLog log)
    {
        try
        {
            WriteFile(dataDirectory, AddressFile, $"{Address}");
            WriteFile(dataDirectory, NamesFile, string.Join('\n', Names.Select(each => $"{each.Listener} {each.Name}")));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            log.Warn("failed to store the address of this member", ("error", error.Message));
        }
    }

    private static string ReadFile(string dataDirectory, string file) =>
        File.Exists(PathOf(dataDirectory, file)) ? File.ReadAllText(PathOf(dataDirectory, file)).Trim() : "";

    private static void WriteFile(string dataDirectory, string file, string text)
    {
        if (text.Length > 0 && text != ReadFile(dataDirectory, file))
        {
            File.WriteAllText(PathOf(dataDirectory, file), text + '\n');
        }
    }

    private static string PathOf(string dataDirectory, string file) => Path.Combine(dataDirectory, "member", file);
}
