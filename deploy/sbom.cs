// Adds .NET itself, which is linked into the executables, to the packages that CycloneDX's tool finds, and gives the list
// the time of the commit and the version of the SDK. The files of licences, one for each system, name the runtimes with which
// the executables were built.
// SOURCE_DATE_EPOCH=SECONDS dotnet run deploy/sbom.cs -- CYCLONEDX.JSON OUTPUT SDK LICENSES.TXT...
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;

string? time = Environment.GetEnvironmentVariable("SOURCE_DATE_EPOCH");
if (args.Length < 4 || !long.TryParse(time, CultureInfo.InvariantCulture, out long seconds))
{
    Console.Error.WriteLine(
        "usage: SOURCE_DATE_EPOCH=SECONDS dotnet run deploy/sbom.cs -- CYCLONEDX.JSON OUTPUT SDK LICENSES.TXT...");
    return 2;
}

JsonNode list = JsonNode.Parse(File.ReadAllBytes(args[0]))!, metadata = list["metadata"]!;
metadata["timestamp"] = DateTimeOffset.FromUnixTimeSeconds(seconds)
    .ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
JsonNode sdk = new JsonObject { ["type"] = "application", ["name"] = ".NET SDK", ["version"] = args[2] };
metadata["tools"]!["components"]!.AsArray().Add(sdk);
string product = (string)metadata["component"]!["bom-ref"]!;
JsonArray uses = list["dependencies"]!.AsArray().First(each => (string?)each!["ref"] == product)!["dependsOn"]!.AsArray();

foreach (string file in args.Skip(3))
{
    // A line such as "Microsoft.NETCore.App.Runtime.win-x64 11.0.0".
    string[][] runtimes = [.. File.ReadLines(file).Distinct().Select(line => line.Split(' '))
        .Where(words => words.Length == 2 && words[0].Contains(".App.Runtime.", StringComparison.Ordinal))];
    if (runtimes.Length == 0)
    {
        Console.Error.WriteLine($"{file} names no runtime of .NET");
        return 1;
    }

    foreach ((string name, string version) in runtimes.Select(words => (words[0], words[1])))
    {
        string reference = $"pkg:nuget/{name}@{version}";
        JsonNode component = new JsonObject
        {
            ["type"] = "framework",
            ["bom-ref"] = reference,
            ["name"] = name,
            ["version"] = version,
            ["scope"] = "required",
            ["licenses"] = new JsonArray(new JsonObject { ["license"] = new JsonObject { ["id"] = "MIT" } }),
            ["purl"] = reference,
        };
        JsonNode dependencies = new JsonObject { ["ref"] = reference, ["dependsOn"] = new JsonArray() };
        list["components"]!.AsArray().Add(component);
        list["dependencies"]!.AsArray().Add(dependencies);
        uses.Add((JsonNode)reference);
    }
}

using FileStream output = File.Create(args[1]);
using var writer = new Utf8JsonWriter(output, new JsonWriterOptions { Indented = true });
list.WriteTo(writer);
return 0;
