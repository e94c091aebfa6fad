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
        string next = $"{path}.{Environment.ProcessId}.new";
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        using (var file = new FileStream(next, options))
        using (var writer = new Utf8JsonWriter(file))
        {
            writer.WriteStartObject();
            foreach ((string name, string? value) in settings)
            {
                writer.WriteString(name, value);
            }

            writer.WriteEndObject();
        }

        File.Move(next, path, overwrite: true);
    }
}
