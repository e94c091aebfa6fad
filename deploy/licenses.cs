// Writes the licences of all packages that are linked into the executables, from what the build restored.
// dotnet run deploy/licenses.cs -- OUTPUT PROJECT.ASSETS.JSON...
using System.Text;
using System.Text.Json;
using System.Xml.Linq;

if (args.Length < 2)
{
    Console.Error.WriteLine("usage: dotnet run deploy/licenses.cs -- OUTPUT PROJECT.ASSETS.JSON...");
    return 2;
}

string texts = Path.Combine(Path.GetDirectoryName(PathOfThis())!, "licenses"), root = Path.Combine(texts, "..", "..");
var packages = new SortedDictionary<string, (string Id, string Version, string Folder)>(StringComparer.OrdinalIgnoreCase);
foreach (string file in args.Skip(1))
{
    using JsonDocument assets = JsonDocument.Parse(File.ReadAllBytes(file));
    string[] folders = [.. assets.RootElement.GetProperty("packageFolders").EnumerateObject().Select(folder => folder.Name)];

    // The target of one system, if there is one, has what is native too.
    JsonProperty target = assets.RootElement.GetProperty("targets").EnumerateObject().Last();
    foreach (JsonProperty library in target.Value.EnumerateObject())
    {
        bool isLinked = library.Value.TryGetProperty("runtime", out JsonElement runtime)
            && runtime.EnumerateObject().Any(each => !each.Name.EndsWith("_._", StringComparison.Ordinal));
        if (library.Value.GetProperty("type").GetString() == "package" && isLinked)
        {
            string[] name = library.Name.Split('/');
            Add(name[0], name[1], folders);
        }
    }

    // .NET itself: the runtime and its libraries.
    foreach (JsonProperty framework in assets.RootElement.GetProperty("project").GetProperty("frameworks").EnumerateObject())
    {
        if (framework.Value.TryGetProperty("downloadDependencies", out JsonElement downloads))
        {
            foreach (JsonElement download in downloads.EnumerateArray())
            {
                Add(download.GetProperty("name").GetString()!,
                    download.GetProperty("version").GetString()!.Trim('[', ']').Split(',')[0], folders);
            }
        }
    }
}

var output = new StringBuilder("The executables beside this file contain the packages below. "
    + "Each licence stands once, behind the packages that have it.\n");
var byText = new Dictionary<string, List<string>>(StringComparer.Ordinal);
foreach ((string id, string version, string folder) in packages.Values)
{
    XElement metadata = XDocument.Load(Directory.EnumerateFiles(folder, "*.nuspec").Single()).Root!.Elements().First();
    string? Value(string name) => metadata.Elements().FirstOrDefault(each => each.Name.LocalName == name)?.Value.Trim();
    string title = $"{id} {version}\n  {Value("copyright") ?? Value("authors")}";
    string[] files = [.. Directory.EnumerateFiles(folder).Where(file =>
        Path.GetFileName(file).StartsWith("LICENSE", StringComparison.OrdinalIgnoreCase)
        || Path.GetFileName(file).StartsWith("THIRD-PARTY-NOTICES", StringComparison.OrdinalIgnoreCase))];
    List<string> found = [.. files.Select(File.ReadAllText)];
    if (!files.Any(file => Path.GetFileName(file).StartsWith("LICENSE", StringComparison.OrdinalIgnoreCase)))
    {
        string license = Value("license") ?? "";
        string text = license == "Apache-2.0" ? Path.Combine(root, "LICENSE") : Path.Combine(texts, $"{license}.txt");
        if (license.Length == 0 || !File.Exists(text))
        {
            Console.Error.WriteLine($"{id} {version}: there is no text for its licence \"{license}\" in {texts}");
            return 1;
        }

        found.Insert(0, File.ReadAllText(text));
    }

    foreach (string text in found.Select(text => text.ReplaceLineEndings("\n").Trim('\ufeff', '\n', ' ')))
    {
        (byText.TryGetValue(text, out List<string>? titles) ? titles : byText[text] = []).Add(title);
    }
}

foreach ((string text, List<string> titles) in byText)
{
    output.Append('\n').Append('=', 100).Append('\n').AppendJoin('\n', titles).Append('\n')
        .Append('-', 100).Append('\n').Append(text).Append('\n');
}

File.WriteAllText(args[0], output.ToString());
Console.WriteLine($"{args[0]}: {packages.Count} packages, {byText.Count} texts");
return 0;

void Add(string id, string version, string[] folders)
{
    string? folder = folders.Select(each => Path.Combine(each, id.ToLowerInvariant(), version.ToLowerInvariant()))
        .FirstOrDefault(Directory.Exists);
    if (folder is not null)
    {
        packages[$"{id}/{version}"] = (id, version, folder);
    }
}

static string PathOfThis([System.Runtime.CompilerServices.CallerFilePath] string path = "") => path;
