using System.Text.Json;

namespace Quorate.Extensions.Configuration;

/// <summary>Keeps the last known settings in a file, as a JSON object with the names and values.</summary>
internal static class StateFile
{
    /// <summary>Returns the saved settings; null if the file is missing, unreadable or damaged.</summary>
    public static Dictionary<string, string?>? Read(string path)
    {
        try
        {
            using var json = JsonDocument.Parse(File.ReadAllBytes(path));
            return json.RootElement.EnumerateObject().ToDictionary(each => each.Name, each => each.Value.GetString(),
                StringComparer.OrdinalIgnoreCase);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or JsonException
            or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>Replaces the file in one step, so that a program that starts meanwhile never reads half of it.</summary>
    public static void Write(string path, IDictionary<string, string?> settings)
    {
        // The process id would not make the name unique: programs in containers that share a volume often have the same one.
        string next = $"{path}.{Path.GetRandomFileName()}.new";
        try
        {
            Create(next, settings);
            File.Move(next, path, overwrite: true);
        }
        catch when (File.Exists(next))
        {
            File.Delete(next);
            throw;
        }
    }

    private static void Create(string path, IDictionary<string, string?> settings)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        using var file = new FileStream(path, options);
        using var writer = new Utf8JsonWriter(file);
        writer.WriteStartObject();
        foreach ((string name, string? value) in settings)
        {
            writer.WriteString(name, value);
        }

        writer.WriteEndObject();
    }
}
