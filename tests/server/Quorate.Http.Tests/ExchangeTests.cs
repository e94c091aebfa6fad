using System.Reflection;

namespace Quorate.Http.Tests;

/// <summary>
/// Checks the requirements of RFC 9113, 7541 and 9110 section by section. Each test case is a script of HTTP/2 frames in the
/// folder Exchanges. <see cref="Exchange"/> describes the script syntax.
/// </summary>
public sealed class ExchangeTests
{
    public static TheoryData<string, string> All
    {
        get
        {
            var all = new TheoryData<string, string>();
            foreach ((string file, string title, _) in Read())
            {
                all.Add(file, title);
            }

            return all;
        }
    }

    [Theory]
    [MemberData(nameof(All))]
    public async Task The_server_responds_to_each_scripted_frame_sequence_as_the_HTTP_RFCs_require(string file, string title)
    {
        string[] lines = Read().Single(exchange => exchange.File == file && exchange.Title == title).Lines;
        await using var server = new TestConnection();
        var exchange = new Exchange(server);
        foreach (string line in lines)
        {
            await exchange.PlayAsync(line);
        }
    }

    private static IEnumerable<(string File, string Title, string[] Lines)> Read()
    {
        var assembly = Assembly.GetExecutingAssembly();
        foreach (string name in assembly.GetManifestResourceNames().Where(name => name.EndsWith(".txt", StringComparison.Ordinal))
            .Order())
        {
            using var reader = new StreamReader(assembly.GetManifestResourceStream(name)!);
            foreach (string part in ("\n" + reader.ReadToEnd()).Split("\n# ").Skip(1))
            {
                string[] lines = [.. part.Split('\n').Select(line => line.Trim()).Where(line => line.Length > 0)];
                yield return (name.Split('.')[^2], lines[0], lines[1..]);
            }
        }
    }
}
