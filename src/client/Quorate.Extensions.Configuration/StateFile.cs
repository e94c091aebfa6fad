using System.Text.Json;
using Quorate.Client.Connections;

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

    /// <inheritdoc cref="WholeFile.Replace"/>
    public static void Write(string path, IDictionary<string, string?> settings)
    {
        using var content = new MemoryStream();
        using (var writer = new Utf8JsonWriter(content))
        {
            writer.WriteStartObject();
            foreach ((string name, string? value) in settings)
            {
                writer.WriteString(name, value);
            }

            writer.WriteEndObject();
        }

        WholeFile.Replace(path, content.ToArray());
    }
}
