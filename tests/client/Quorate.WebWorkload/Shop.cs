using Quorate.Client;

namespace Quorate.WebWorkload;

/// <summary>The web application that the manual tests with <c>WebApplicationFactory</c>, which needs an entry point.</summary>
public sealed class Shop
{
    public static void Main(string[] args)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.Logging.ClearProviders();
        builder.Configuration.AddEtcd("settings/shop/");
        builder.Services.AddEtcdClient("etcd").AddEtcdCache<decimal>("prices/");
        WebApplication app = builder.Build();
        app.MapGet("/greeting", (IConfiguration settings) => settings["Greeting"]);
        app.MapGet("/prices", (EtcdCache<decimal> prices) => prices.Current);
        app.Run();
    }
}
