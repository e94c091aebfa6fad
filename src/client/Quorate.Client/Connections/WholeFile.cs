namespace Quorate.Client.Connections;

/// <summary>Writes the small files in which a client keeps something for its next start.</summary>
internal static class WholeFile
{
    /// <summary>
    /// Replaces a file in one step, so that a program that starts meanwhile never reads half of it. Only its owner may read it.
    /// </summary>
    public static void Replace(string path, byte[] content)
    {
        // The process id would not make the name unique: programs in containers that share a volume often have the same one.
        string next = $"{path}.{Path.GetRandomFileName()}.new";
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        try
        {
            using (var file = new FileStream(next, options))
            {
                file.Write(content);
            }

            File.Move(next, path, overwrite: true);
        }
        catch when (File.Exists(next))
        {
            File.Delete(next);
            throw;
        }
    }
}
