using System.Text;
using System.Text.Unicode;
using Quorate.Fairness;

namespace Quorate.Server.Recording;

/// <summary>
/// Builds and splits the paths under which load is summed in the tree of prefixes and in that of callers. A prefix path is the
/// folder of a key, that is, its beginning up to a slash. A caller path has three levels: the user, the host, and the method with
/// the first two levels of the key's folder.
/// </summary>
internal static class LoadTreePaths
{
    /// <summary>The maximum length of a caller path, in bytes.</summary>
    public const int MaxCallerPath = 4 * (MaxPart + 1);

    private const int MaxPart = 128;
    private const int MaxLevels = 6;

    /// <summary>Follows the user, the host and the method in a caller path. UTF-8 text never contains this byte.</summary>
    private const byte End = 0xff;

    /// <summary>
    /// Returns the beginning of a key up to and including its last slash, but at most <paramref name="levels"/> levels: "/a/b/"
    /// for "/a/b/c/d" and two levels. A leading slash does not count as a level. Only the first 128 bytes of the key are
    /// considered.
    /// </summary>
    public static ReadOnlySpan<byte> FolderOf(ReadOnlySpan<byte> key, int levels = MaxLevels)
    {
        key = key[..Math.Min(key.Length, MaxPart)];
        if (levels == MaxLevels && key.Count((byte)'/') <= levels)
        {
            return key[..(key.LastIndexOf((byte)'/') + 1)];
        }

        int length = key is [(byte)'/', ..] ? 1 : 0;
        for (; levels > 0 && key[length..].IndexOf((byte)'/') is >= 0 and int slash; levels--)
        {
            length += slash + 1;
        }

        return key[..length];
    }

    public static ReadOnlySpan<byte> ParentOfFolder(ReadOnlySpan<byte> folder) =>
        folder[..(folder[..^1].LastIndexOf((byte)'/') + 1)];

    /// <summary>
    /// Writes the beginning of a caller path (user, host and method, each cut to 128 bytes), and returns its length in bytes. The
    /// folder can then be appended.
    /// </summary>
    public static int BeginCaller(Span<byte> space, Caller caller, string method)
    {
        int length = 0;
        foreach (string text in (ReadOnlySpan<string>)[caller.User, caller.Host, method])
        {
            Utf8.FromUtf16(text, space.Slice(length, MaxPart), out _, out int written);
            space[length + written] = End;
            length += written + 1;
        }

        return length;
    }

    public static ReadOnlySpan<byte> ParentOfCaller(ReadOnlySpan<byte> path)
    {
        int user = path.IndexOf(End) + 1;
        if (user == path.Length)
        {
            return [];
        }

        int host = user + path[user..].IndexOf(End) + 1;
        return path[..(host == path.Length ? user : host)];
    }

    /// <summary>
    /// Returns the parts of a caller path. A user, host or method that the path lacks is null, and a missing folder is empty.
    /// </summary>
    public static (string? User, string? Host, string? Method, byte[] Folder) Split(ReadOnlySpan<byte> path)
    {
        return (Next(ref path), Next(ref path), Next(ref path), path.ToArray());

        static string? Next(ref ReadOnlySpan<byte> rest)
        {
            int end = rest.IndexOf(End);
            string? text = end < 0 ? null : Encoding.UTF8.GetString(rest[..end]);
            rest = rest[(end + 1)..];
            return text;
        }
    }
}
