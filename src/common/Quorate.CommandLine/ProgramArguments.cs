namespace Quorate.CommandLine;

/// <summary>Restores the exact bytes of this process's arguments.</summary>
internal static class ProgramArguments
{
    /// <summary>
    /// Returns the arguments in the form of <see cref="GoText.FromBytes"/>. This is necessary because keys and values may have
    /// any bytes, but .NET replaces bytes that are not valid UTF-8 with U+FFFD. The original bytes come from /proc; without it,
    /// the arguments are returned unchanged.
    /// </summary>
    public static string[] Exact(string[] arguments)
    {
        const string Source = "/proc/self/cmdline";
        if (!arguments.Any(argument => argument.Contains('\ufffd', StringComparison.Ordinal)) || !File.Exists(Source))
        {
            return arguments;
        }

        byte[] line = File.ReadAllBytes(Source);
        var all = new List<string>();
        for (int start = 0; start < line.Length;)
        {
            int length = line.AsSpan(start).IndexOf((byte)0);
            length = length < 0 ? line.Length - start : length;
            all.Add(GoText.FromBytes(line.AsSpan(start, length)));
            start += length + 1;
        }

        // If the program was started through "dotnet", that word precedes the program's path, so count the arguments from the
        // end.
        return [.. all.TakeLast(arguments.Length)];
    }
}
