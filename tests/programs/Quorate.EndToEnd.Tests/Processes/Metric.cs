using System.Globalization;

namespace Quorate.EndToEnd.Tests.Processes;

internal static class Metric
{
    /// <summary>Returns the value of a metric without labels, from the member at a client URL.</summary>
    public static async Task<double> ReadAsync(string url, string name)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        string line = (await http.GetStringAsync($"{url}/metrics")).Split('\n')
            .Single(each => each.StartsWith($"{name} ", StringComparison.Ordinal));
        return double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture);
    }
}
